SECRET_KEY = "test"
FORCE_SCRIPT_NAME = "/shop/"
CACHES = {"default": {"BACKEND": "test_queues.NumberedCache"}}
INSTALLED_APPS = ["carillon.django"]
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "CONN_MAX_AGE": None}}
TASKS = {
    "default": {
        "BACKEND": "carillon.django.tasks.CarillonBackend",
        "QUEUES": ["default", "ordered", "found"],
        "OPTIONS": {"QUEUE_PREFIX": "tasks-", "QUEUE_FIELDS": {"retries": 1, "retry": {"delay": "10ms"}}},
    }
}
