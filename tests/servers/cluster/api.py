"""Calls the lab's API from inside a host: api.py TOKEN URL [BODY]."""

import sys
import urllib.request

token, url, *body = sys.argv[1:]
headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
request = urllib.request.Request(url, body[0].encode() if body else None, headers)
print(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).read().decode())
