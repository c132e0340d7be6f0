from django.contrib.auth import authenticate, login
from django.http import JsonResponse
from django.urls import include, path
from oauth2_provider.decorators import protected_resource


def log_in(request):
    login(request, authenticate(username=request.POST["username"], password=request.POST["password"]))
    return JsonResponse({})


@protected_resource()
def me(request):
    return JsonResponse({"name": request.resource_owner.username})


urlpatterns = [
    path("login/", log_in),
    path("me/", me),
    path("o/", include(("oauth2_provider.urls", "oauth2_provider"), namespace="oauth2_provider")),
]
