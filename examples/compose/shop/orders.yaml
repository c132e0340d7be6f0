# Checks that each accepted order is stored exactly once: rumormill explore -f compose.yaml -f orders.yaml
x-rumormill:
  create: 'POST http://proxy/orders {"id": "{id}", "item": "tea"}'
  list: GET http://proxy/orders
