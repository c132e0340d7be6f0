from datetime import date
from uuid import uuid4

from web import Client, run_tests

API = Client({"Authorization": "Token token"})
ORGANIZER = "/api/v1/organizers/club"
EVENT = f"{ORGANIZER}/events/concert"
TICKET = 1
ENTRANCE = 1


def read(target):
    return API.get(target).expect(200).json()


def new_voucher():
    voucher = {"code": uuid4().hex, "max_usages": 1, "item": TICKET, "price_mode": "set", "value": "5.00"}
    return API.json("POST", f"{EVENT}/vouchers/", voucher).expect(201).json()


def order_with(voucher):
    return API.json("POST", f"{EVENT}/orders/", {"positions": [{"item": TICKET, "voucher": voucher["code"]}]})


def new_order(**fields):
    return API.json("POST", f"{EVENT}/orders/", {"positions": [{"item": TICKET}], **fields}).expect(201).json()


def new_paid_order():
    return new_order(status="p", payment_provider="manual")


def read_order(order):
    return read(f"{EVENT}/orders/{order['code']}/")


def submit(user, target, fields):
    return user.form(target, {"csrfmiddlewaretoken": user.cookies["pretix_csrftoken"], **fields})


def log_in():
    user = Client()
    # The CSRF cookie is made up, because the page that sets it is costly to render.
    user.cookies["pretix_csrftoken"] = uuid4().hex
    submit(user, "/control/login", {"email": "ann@example.com", "password": "password"}).expect(302)
    return user


def enter_payment(user, order):
    fields = {"status": "p", "amount": order["total"], "payment_date": date.today()}
    return submit(user, f"/control/event/club/concert/orders/{order['code']}/transition", fields)


def redeem_voucher():
    voucher = new_voucher()
    order = order_with(voucher).expect(201).json()
    assert read_order(order)["total"] == "5.00"
    assert read(f"{EVENT}/vouchers/{voucher['id']}/")["redeemed"] == 1
    order_with(voucher).expect(400)


def mark_paid():
    order = new_order()
    enter_payment(log_in(), order).expect(302)
    order = read_order(order)
    assert order["status"] == "p"
    assert [(payment["state"], payment["amount"]) for payment in order["payments"]] == [("confirmed", "20.00")]


def check_in():
    order = new_paid_order()
    scan = {"secret": order["positions"][0]["secret"], "lists": [ENTRANCE]}
    API.json("POST", f"{ORGANIZER}/checkinrpc/redeem/", scan).expect(201)
    assert len(read_order(order)["positions"][0]["checkins"]) == 1
    assert API.json("POST", f"{ORGANIZER}/checkinrpc/redeem/", scan).expect(400).json()["reason"] == "already_redeemed"


def spend_gift_card():
    card = {"secret": uuid4().hex, "currency": "EUR", "value": "50.00"}
    card = API.json("POST", f"{ORGANIZER}/giftcards/", card).expect(201).json()
    target = f"{ORGANIZER}/giftcards/{card['id']}/"
    API.json("POST", f"{target}transact/", {"value": "-30.00"}).expect(200)
    assert read(target)["value"] == "20.00"
    API.json("POST", f"{target}transact/", {"value": "-30.00"}).expect(409)


def refund_and_cancel():
    order = new_paid_order()
    target = f"{EVENT}/orders/{order['code']}/"
    refund = {"payment": 1, "amount": "20.00", "provider": "manual", "source": "admin", "state": "done"}
    API.json("POST", f"{target}refunds/", refund).expect(201)
    API.json("POST", f"{target}mark_canceled/", {"send_email": False}).expect(200)
    order = read_order(order)
    assert order["status"] == "c"
    assert [(it["state"], it["amount"]) for it in order["refunds"]] == [("done", "20.00")]


if __name__ == "__main__":
    run_tests(redeem_voucher, mark_paid, check_in, spend_gift_card, refund_and_cancel)
