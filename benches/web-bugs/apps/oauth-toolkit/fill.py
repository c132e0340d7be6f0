import django
from django.contrib.auth import get_user_model

django.setup()
user = get_user_model().objects.create_user("ann", password="password")
django.apps.apps.get_model("oauth2_provider.Application").objects.create(
    name="app",
    user=user,
    client_id="app",
    client_secret="secret",
    client_type="confidential",
    authorization_grant_type="authorization-code",
    redirect_uris="https://client.example/back",
    skip_authorization=True,
)
