import re
import secrets

from web import Client, run_tests

ATLAS, COOKBOOK = 1, 2
PAGES = {ATLAS: "/catalogue/atlas_1/", COOKBOOK: "/catalogue/cookbook_2/"}
FULL_PRICE, REDUCED_PRICE = "£20.00", "£15.00"
ADDRESS = {"first_name": "A", "last_name": "Reader", "line1": "1 High Street", "line4": "London", "postcode": "N1 9GU"}


class Visitor(Client):
    def submit(self, target, **fields):
        return self.form(target, {"csrfmiddlewaretoken": self.cookies["csrftoken"], **fields})

    def read(self, target):
        return self.get(target).expect(200).text


def new_customer():
    customer = Visitor()
    customer.read("/accounts/register/")
    email, password = f"{secrets.token_hex(4)}@example.com", "turning-pages"
    customer.submit("/accounts/register/", email=email, password1=password, password2=password).expect(302)
    return customer


def new_voucher():
    staff = Visitor()
    staff.read("/accounts/login/")
    login = {"login-username": "staff@example.com", "login-password": "password", "login_submit": "1"}
    staff.submit("/accounts/login/", **login).expect(302)
    code = secrets.token_hex(4).upper()
    dates = {"start_datetime": "2000-01-01 00:00", "end_datetime": "2100-01-01 00:00"}
    # Oscar 1 makes an offer from the benefit, while Oscar 4 takes an existing one.
    offer = {"benefit_range": 1, "benefit_type": "Percentage", "benefit_value": 25, "offers": 1}
    staff.submit("/dashboard/vouchers/create/", name=code, code=code, usage="Single use", **dates, **offer).expect(302)
    return code


def customer_at_checkout(*products, voucher=None):
    customer = new_customer()
    for product in products:
        customer.submit(f"/basket/add/{product}/", quantity=1).expect(302)
    if voucher:
        customer.submit("/basket/vouchers/add/", code=voucher).expect(302)
    customer.submit("/checkout/shipping-address/", **ADDRESS).expect(302)
    customer.get("/checkout/shipping-method/").expect(302)
    return customer


def place_order(customer):
    return customer.submit("/checkout/preview/", action="place_order")


def is_placed(reply):
    return reply.headers.get("Location") == "/checkout/thank-you/"


def order_totals(customer):
    return re.findall(r"<td>\s*(£[\d.]+)\s*</td>", customer.read("/accounts/orders/"))


def available(product):
    return int(re.search(r"In stock \((\d+) available\)", Visitor().read(PAGES[product]))[1])


def allocate_stock():
    before = available(ATLAS)
    ann, bob = customer_at_checkout(ATLAS), customer_at_checkout(ATLAS)
    assert is_placed(place_order(ann))
    assert is_placed(place_order(bob))
    assert available(ATLAS) == before - 2


def use_voucher():
    code = new_voucher()
    ann, bob = customer_at_checkout(ATLAS, voucher=code), customer_at_checkout(COOKBOOK, voucher=code)
    assert is_placed(place_order(ann))
    # Bob's order costs the full price in Oscar 1.4, and is refused in later versions.
    place_order(bob)
    assert order_totals(ann) == [REDUCED_PRICE]
    assert order_totals(bob) in ([FULL_PRICE], [])


def order_two_products():
    ann, bob = customer_at_checkout(ATLAS, COOKBOOK), customer_at_checkout(COOKBOOK, ATLAS)
    assert is_placed(place_order(ann))
    assert is_placed(place_order(bob))
    assert order_totals(ann) == order_totals(bob) == ["£40.00"]


def keep_wish_list():
    ann = new_customer()
    ann.submit(f"/accounts/wishlists/add/{ATLAS}/").expect(302)
    (wish_list,) = set(re.findall(r'"(/accounts/wishlists/\w+/)update/"', ann.read("/accounts/wishlists/")))
    assert PAGES[ATLAS] in ann.read(wish_list)
    ann.submit(f"{wish_list}products/{ATLAS}/delete/").expect(302)
    assert PAGES[ATLAS] not in ann.read(wish_list)


def vote_on_review():
    ann, bob = new_customer(), new_customer()
    reviews = f"{PAGES[COOKBOOK]}reviews/"
    ann.submit(f"{reviews}add/", title="Tasty", score=5, body="Every recipe works.").expect(302)
    newest = max(map(int, re.findall(rf"{reviews}(\d+)/", bob.read(f"{reviews}?sort_by=recency"))))
    bob.submit(f"{reviews}{newest}/vote/", delta=1).expect(302)
    assert "1 customer found this useful" in bob.read(f"{reviews}{newest}/")


if __name__ == "__main__":
    run_tests(allocate_stock, use_voucher, order_two_products, keep_wish_list, vote_on_review)
