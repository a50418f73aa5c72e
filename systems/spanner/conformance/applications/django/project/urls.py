from django.contrib import admin
from django.urls import path
from shop.models import Product

admin.site.register(Product, search_fields=["name"], date_hierarchy="added")
urlpatterns = [path("admin/", admin.site.urls)]
