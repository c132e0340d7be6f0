from uuid import uuid4

from web import at_once, run_attempts

from tests import (
    API,
    EVENT,
    ORGANIZER,
    enter_payment,
    log_in,
    new_order,
    new_paid_order,
    new_voucher,
    order_with,
    read,
    read_order,
)


def redeem_voucher():
    voucher = new_voucher()
    replies = at_once(*[lambda: order_with(voucher)] * 2)
    voucher = read(f"{EVENT}/vouchers/{voucher['id']}/")
    return all(reply.status == 201 for reply in replies) and voucher["redeemed"] > voucher["max_usages"]


def mark_paid():
    user, order = log_in(), new_order()
    at_once(*[lambda: enter_payment(user, order)] * 2)
    return sum(payment["state"] == "confirmed" for payment in read_order(order)["payments"]) == 2


def cancel_twice():
    target = f"{EVENT}/orders/{new_paid_order()['code']}/mark_canceled/"
    return all(reply.status == 200 for reply in at_once(*[lambda: API.json("POST", target, {"send_email": False})] * 2))


def repeat_gift_card():
    card = {"secret": uuid4().hex, "currency": "EUR", "value": "50.00"}
    return any(
        reply.status == 500 for reply in at_once(*[lambda: API.json("POST", f"{ORGANIZER}/giftcards/", card)] * 2)
    )


run_attempts(redeem_voucher, mark_paid, cancel_twice, repeat_gift_card)
