import json

import middleware
from django.contrib import admin, auth
from django.contrib.auth.views import LoginView
from django.http import HttpResponse
from django.test import override_settings
from django.urls import path
from rest_framework.authtoken.views import obtain_auth_token
from rest_framework.decorators import api_view
from rest_framework.response import Response


# REST framework has Basic authentication by default.
@api_view(["POST"])
def basic(request):
    return Response("welcome" if request.user.is_authenticated else "a guest")


async def in_async_view(request):
    user = await auth.aauthenticate(request, **json.loads(request.body))
    return HttpResponse("welcome" if user else "wrong")


# The guide's middleware is for a project without the example's backend. Tests of this route are not concurrent.
without_backend = override_settings(AUTHENTICATION_BACKENDS=["django.contrib.auth.backends.ModelBackend"])
middleware.pattern.callback = without_backend(middleware.pattern.callback)

urlpatterns = [
    path("admin/", admin.site.urls),
    path("accounts/login/", LoginView.as_view()),
    path("async", in_async_view),
    path("token", obtain_auth_token),
    path("basic", basic),
    middleware.pattern,
]
