from urllib.parse import parse_qs, urlsplit

from web import Client, basic, run_tests

APP = Client(basic("app", "secret"))
BACK = "https://client.example/back"


def new_code():
    user = Client()
    user.form("/login/", {"username": "ann", "password": "password"}).expect(200)
    reply = user.get(f"/o/authorize/?response_type=code&client_id=app&redirect_uri={BACK}").expect(302)
    return parse_qs(urlsplit(reply.headers["Location"]).query)["code"][0]


def exchange(code):
    return APP.form("/o/token/", {"grant_type": "authorization_code", "code": code, "redirect_uri": BACK})


def renew(tokens):
    return APP.form("/o/token/", {"grant_type": "refresh_token", "refresh_token": tokens["refresh_token"]})


def me(tokens):
    return Client({"Authorization": f"Bearer {tokens['access_token']}"}).get("/me/")


def exchange_code():
    code = new_code()
    me(exchange(code).expect(200).json()).expect(200)
    assert exchange(code).status in (400, 401)


def refresh():
    old = exchange(new_code()).expect(200).json()
    new = renew(old).expect(200).json()
    me(new).expect(200)
    me(old).expect(403)


def revoke():
    tokens = exchange(new_code()).expect(200).json()
    me(tokens).expect(200)
    APP.form("/o/revoke_token/", {"token": tokens["refresh_token"]}).expect(200)
    me(tokens).expect(403)
    assert renew(tokens).status in (400, 401)


if __name__ == "__main__":
    run_tests(exchange_code, refresh, revoke)
