# Wallets in Redis, with ordinary tests that send one request after the other. The tests pass with each of these bugs:
#
#   BUG=lost-update   a deposit reads the balance, and writes it back
#   BUG=split         a transfer takes from one wallet, and then gives to the other
#   BUG=repeat        a transfer forgets its idempotency key
#
# ./make_images.py builds the images.
name: wallet

services:
  redis:
    image: wallet-redis:1
    command: redis-server --protected-mode no --appendonly yes --save "" --hz 1

  api:
    image: wallet-api:1
    init: true
    command: python3 -S api.py
    environment:
      BUG: ${BUG:-}
      REDIS_HOST: redis
    ports: ["127.0.0.1:8080:8000"]
    depends_on: [redis]

  tests:
    image: wallet-api:1
    command: python3 -S tests.py
    profiles: [test]
    depends_on: [api]
