from django.conf import settings
from django.db import models
from django.db.models.functions import Lower, Now

IS_CHANGED = settings.VERSION == 2


class Tag(models.Model):
    name = models.SlugField(unique=True)


class Product(models.Model):
    name = models.CharField(max_length=80 if IS_CHANGED else 40, db_index=True)
    price = models.DecimalField(max_digits=8, decimal_places=2, db_comment="In euros")
    stock = models.PositiveIntegerField()
    details = models.JSONField(default=dict)
    added = models.DateTimeField(db_default=Now())
    tags = models.ManyToManyField(Tag)
    if IS_CHANGED:
        is_listed = models.BooleanField(default=True)
        value = models.GeneratedField(
            expression=models.F("price") * models.F("stock"),
            output_field=models.DecimalField(max_digits=12, decimal_places=2),
            db_persist=True,
        )

    class Meta:
        constraints = (models.UniqueConstraint(Lower("name"), name="unique_name"),)
        indexes = (models.Index(fields=["-price"], name="by_price"),) if IS_CHANGED else ()


class Sale(models.Model):
    product = models.ForeignKey(Product, models.CASCADE)
    buyer = models.ForeignKey(settings.AUTH_USER_MODEL, models.SET_NULL, null=True)
    address = models.GenericIPAddressField(null=True)
    quantity = models.BigIntegerField(default=1) if IS_CHANGED else models.IntegerField(null=True)
