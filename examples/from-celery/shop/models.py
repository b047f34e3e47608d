from django.db import models


class Order(models.Model):
    confirmations = models.IntegerField(default=0)
    charge_attempts = models.IntegerField(default=0)
