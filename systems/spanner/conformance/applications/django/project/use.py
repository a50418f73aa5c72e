"""Writes and queries through the ORM and the admin site."""

from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

from django.contrib.auth.models import User
from django.db import IntegrityError, connection, transaction
from django.db.models import Count, Exists, F, OuterRef, Sum, Window
from django.db.models.functions import Rank, TruncMonth
from django.test import Client
from shop.models import Product, Sale, Tag

BUYERS = 4
PURCHASES = 10


def buy(user: User) -> None:
    for _ in range(PURCHASES):
        with transaction.atomic():
            product = Product.objects.select_for_update().get(name="p1")
            product.stock -= 1
            product.save()
            Sale.objects.create(product=product, buyer=user, address="10.0.0.1")
    connection.close()


def is_refused(**sale: int) -> bool:
    try:
        with transaction.atomic():
            Sale.objects.create(**sale)
    except IntegrityError:
        return True
    return False


def main() -> None:
    user = User.objects.create_superuser("ada", password="secret")
    products = Product.objects.bulk_create(
        Product(name=f"p{n}", price=Decimal(n) / 2, stock=100, details={"size": n % 3, "on": ["x"]})
        for n in range(30)
    )
    products[1].tags.add(*(Tag.objects.get_or_create(name=name)[0] for name in "aab"))
    with ThreadPoolExecutor(BUYERS) as pool:
        list(pool.map(buy, BUYERS * [user]))
    assert Product.objects.get(name__iexact="P1").stock == 100 - BUYERS * PURCHASES
    assert is_refused(product_id=999)

    query = Product.objects.order_by("id")
    assert query.filter(details__size=2, details__contains={"on": ["x"]}).count() == 10
    assert query.filter(name__regex=r"^p2\d$", details__has_key="on").count() == 10
    assert query.annotate(n=Count("tags")).get(n=2) == products[1]
    assert query.filter(~Exists(Sale.objects.filter(product=OuterRef("pk")))).count() == 29
    rank = Window(Rank(), partition_by="details__size", order_by="-price")
    assert [it.name for it in query.annotate(n=rank).filter(n=1)] == ["p27", "p28", "p29"]
    months = Product.objects.values(month=TruncMonth("added")).annotate(total=Sum("price"))
    assert [it["total"] for it in months] == [Decimal("217.5")]
    assert query.filter(price__gte=10).update(price=F("price") * 2) == 10
    assert [it.name for it in query.iterator(chunk_size=7)] == [it.name for it in products]
    assert query.filter(name="p0").delete()[0] == 1

    browser = Client()
    assert browser.login(username="ada", password="secret")
    assert b"11 results" in browser.get("/admin/shop/product/?q=p2").content
    response = browser.post(f"/admin/shop/product/{products[2].pk}/delete/", {"post": "yes"})
    assert response.status_code == 302
    assert query.count() == 28
