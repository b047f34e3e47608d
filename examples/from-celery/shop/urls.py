from django.http import JsonResponse
from django.urls import path

from .models import Order

urlpatterns = [path("orders/", lambda request: JsonResponse({"count": Order.objects.count()}), name="orders")]
