from functools import partial

from web import at_once, run_attempts

from tests import (
    ATLAS,
    COOKBOOK,
    REDUCED_PRICE,
    available,
    customer_at_checkout,
    is_placed,
    new_voucher,
    order_totals,
    place_order,
)


def place_at_once(customers):
    return at_once(*[partial(place_order, customer) for customer in customers])


def allocate_stock():
    before = available(ATLAS)
    replies = place_at_once([customer_at_checkout(ATLAS), customer_at_checkout(ATLAS)])
    return all(map(is_placed, replies)) and available(ATLAS) == before - 1


def use_voucher():
    code = new_voucher()
    customers = [customer_at_checkout(product, voucher=code) for product in [ATLAS, COOKBOOK]]
    place_at_once(customers)
    return all(order_totals(customer) == [REDUCED_PRICE] for customer in customers)


def order_two_products():
    customers = [customer_at_checkout(ATLAS, COOKBOOK), customer_at_checkout(COOKBOOK, ATLAS)]
    # Oscar catches the deadlock's exception, and answers 200 with this text.
    failed = ["A problem occurred while placing this order" in reply.text for reply in place_at_once(customers)]
    return any(failed) and order_totals(customers[failed.index(True)]) == []


run_attempts(allocate_stock, use_voucher, order_two_products)
