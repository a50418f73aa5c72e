"""Takes a Django project with the stock backend through its management commands."""

import itertools
import os
import shutil
import subprocess
import sys
from pathlib import Path

# Each command goes to the next node.
PORTS = itertools.cycle(os.environ["PORTS"].split(","))


def manage(*arguments: str, version: int = 1) -> str:
    variables = os.environ | {"DJANGO_SETTINGS_MODULE": "settings", "SHOP_VERSION": str(version)}
    variables["PGPORT"] = next(PORTS)
    command = [sys.executable, "-X", f"pycache_prefix={sys.pycache_prefix}", "-m", "django"]
    return subprocess.check_output([*command, *arguments], env=variables, text=True).strip()


def evaluate(expression: str, version: int = 1) -> str:
    program = f"import use; from shop.models import *; print({expression})"
    return manage("shell", "--no-imports", "-c", program, version=version)


def main() -> None:
    shutil.copytree(Path(__file__).with_name("project"), ".", dirs_exist_ok=True)
    manage("makemigrations", "shop")
    manage("migrate")
    evaluate("use.main()")

    manage("makemigrations", "shop", "--noinput", version=2)
    manage("migrate", version=2)
    assert evaluate("Product.objects.get(name='p1', is_listed=True).value", version=2) == "30.00"
    manage("migrate", "shop", "0001", version=2)
    models = manage("inspectdb", "shop_product", "shop_sale")
    assert "max_length=40" in models and "In euros" in models, models
    assert "ForeignKey(ShopProduct" in models and "is_listed" not in models, models

    dump = ["dumpdata", "shop", "auth.user"]
    rows = manage(*dump)
    Path("rows.json").write_text(rows)
    manage("flush", "--noinput")
    manage("loaddata", "rows.json")
    assert manage(*dump) == rows
    assert evaluate("Product.objects.create(name='new', price=1, stock=1).pk") == "31"

    for application in "contenttypes", "sessions", "shop":
        manage("migrate", application, "zero")
    assert evaluate("use.connection.introspection.table_names()") == "['django_migrations']"
    print("a project migrates, serves, dumps, loads and migrates back")


main()
