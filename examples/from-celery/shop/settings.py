import decimal
import os

SECRET_KEY = "only-for-this-example"
ROOT_URLCONF = "shop.urls"
INSTALLED_APPS = ["carillon.django", "shop"]
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": os.environ.get("SHOP_DB", "shop.sqlite3")}}
REDIS_URL = os.environ.get("REDIS_URL", "redis://127.0.0.1:6379")
CACHES = {"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": REDIS_URL}}

# Both are kept in context variables, which tasks inherit.
FORCE_SCRIPT_NAME = "/shop"
decimal.getcontext().rounding = decimal.ROUND_HALF_UP
