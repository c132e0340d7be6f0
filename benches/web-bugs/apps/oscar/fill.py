import django
import oscar
from django.apps import apps
from django.contrib.auth import get_user_model


def create(model, **fields):
    return apps.get_model(model).objects.create(**fields)


django.setup()
get_user_model().objects.create_superuser("staff", "staff@example.com", "password")
create("address.Country", iso_3166_1_a2="GB", printable_name="United Kingdom", is_shipping_country=True)

books = create("catalogue.ProductClass", name="Books")
partner = create("partner.Partner", name="Warehouse")
for title in ["Atlas", "Cookbook"]:
    product = create("catalogue.Product", title=title, product_class=books)
    price = {"price_excl_tax" if oscar.VERSION < (2,) else "price": 20}
    create("partner.StockRecord", product=product, partner=partner, partner_sku=title, num_in_stock=900, **price)

everything = create("offer.Range", name="Everything", includes_all_products=True)
create(
    "offer.ConditionalOffer",
    name="A quarter off",
    offer_type="Voucher",
    condition=create("offer.Condition", range=everything, type="Count", value=1),
    benefit=create("offer.Benefit", range=everything, type="Percentage", value=25),
)
