import os

# pretix answers only under the host name of its URL. The stack reaches it as `app`.
host = "127.0.0.1" if os.environ.get("HOST") == "127.0.0.1" else "app"
# pretix derives many settings from these variables while its own module is imported.
os.environ |= {
    "DATA_DIR": os.environ["STATE"],
    "PRETIX_PRETIX_URL": f"http://{host}:{os.environ.get('PORT', 8000)}",
    "PRETIX_PRETIX_LOGLEVEL": "ERROR",
    "PRETIX_DJANGO_SECRET": "only-for-this-benchmark",
    "PRETIX_DATABASE_BACKEND": "postgresql",
    "PRETIX_DATABASE_NAME": os.environ["PGDATABASE"],
    "PRETIX_LANGUAGES_ENABLED": "en",
}

from pretix.settings import *  # noqa: E402, F403

EMAIL_BACKEND = "django.core.mail.backends.dummy.EmailBackend"
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
