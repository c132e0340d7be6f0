version: "3.8"
name: shop
x-base: &base {image: app, restart: unless-stopped, init: true}
services:
  web:
    <<: [*base, {restart: "no", user: "7:8"}]
    image: web:${TAG:-1}
    entrypoint: ""
    command: serve --title "Café {host}"
    environment: [A=b=c, SET, UNSET]
    group_add: [mail, 9]
    working_dir: /app
    stop_signal: "2"
    ports: ["80:80"]
    extra_hosts: ["one:10.0.0.1", "two=[::1]"]
    links: ["db:sql", worker]
    depends_on:
      db: {condition: service_healthy}
      migrate: {condition: service_completed_successfully}
      debug: {condition: service_started, required: false}
    post_start:
      - {command: warm up, user: "7:8"}
  db:
    image: db
    init: true
    container_name: pg
    hostname: primary
    platform: linux/amd64
    networks:
      back: {ipv4_address: 10.1.0.2, aliases: [store]}
    healthcheck: {test: ping || exit 1, interval: 1m30s, timeout: 0.5s}
  migrate:
    build: .
    healthcheck: {disable: true}
  worker:
    image: app
    depends_on: [db]
    deploy: {replicas: 2, restart_policy: {condition: on-failure}}
  debug:
    image: tools
    profiles: [debug]
networks:
  back:
