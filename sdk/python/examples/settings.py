import os

import dsv

with dsv.Client() as vault:
    secrets = vault.environment(os.environ.get("SHOP_ENVIRONMENT", "shop/prod"))

SECRET_KEY = secrets["SECRET_KEY"].reveal()
PAYMENT_API_KEY = secrets["PAYMENT_API_KEY"].reveal()
