import os

import oscar
from oscar.defaults import *  # noqa: F403

SECRET_KEY = "only-for-this-benchmark"
ALLOWED_HOSTS = ["*"]
ROOT_URLCONF = "urls"
SITE_ID = 1
STATIC_URL = "/static/"
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
USE_TZ = True
TIME_ZONE = "UTC"

if oscar.VERSION < (2,):
    contributed = ["auth", "contenttypes", "sessions", "sites", "messages", "staticfiles", "flatpages"]
    INSTALLED_APPS = [*(f"django.contrib.{name}" for name in contributed), "widget_tweaks", *oscar.get_core_apps()]
    template_folders = [oscar.OSCAR_MAIN_TEMPLATE_DIR]
    oscar_contexts = [
        "promotions.context_processors.promotions",
        "customer.notifications.context_processors.notifications",
    ]
    # The setting's old name, because Oscar 1.4's middleware has the old interface.
    middleware_setting = "MIDDLEWARE_CLASSES"
else:
    INSTALLED_APPS = oscar.INSTALLED_APPS
    template_folders = []
    oscar_contexts = ["communication.notifications.context_processors.notifications"]
    middleware_setting = "MIDDLEWARE"

globals()[middleware_setting] = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.middleware.common.CommonMiddleware",
    "django.middleware.csrf.CsrfViewMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
    "oscar.apps.basket.middleware.BasketMiddleware",
    "django.contrib.flatpages.middleware.FlatpageFallbackMiddleware",
]
loaders = ["django.template.loaders.filesystem.Loader", "django.template.loaders.app_directories.Loader"]
TEMPLATES = [
    {
        "BACKEND": "django.template.backends.django.DjangoTemplates",
        "DIRS": template_folders,
        "OPTIONS": {
            "loaders": [("django.template.loaders.cached.Loader", loaders)],
            "context_processors": [
                "django.template.context_processors.request",
                "django.template.context_processors.i18n",
                "django.contrib.auth.context_processors.auth",
                "django.contrib.messages.context_processors.messages",
                "oscar.core.context_processors.metadata",
                "oscar.apps.search.context_processors.search_form",
                "oscar.apps.checkout.context_processors.checkout",
                *(f"oscar.apps.{name}" for name in oscar_contexts),
            ],
        },
    }
]
DATABASES = {
    "default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"], "ATOMIC_REQUESTS": True}
}
AUTHENTICATION_BACKENDS = [
    "oscar.apps.customer.auth_backends.EmailBackend",
    "django.contrib.auth.backends.ModelBackend",
]
HAYSTACK_CONNECTIONS = {"default": {"ENGINE": "haystack.backends.simple_backend.SimpleEngine"}}

PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
EMAIL_BACKEND = "django.core.mail.backends.dummy.EmailBackend"
THUMBNAIL_BACKEND = OSCAR_THUMBNAILER = "thumbnails.NoThumbnails"
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"console": {"class": "logging.StreamHandler"}},
    "root": {"handlers": ["console"], "level": "ERROR"},
}
