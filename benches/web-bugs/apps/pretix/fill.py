from datetime import datetime, timezone

import django
from django.apps import apps
from django.conf import settings
from django.core.management import call_command
from django_scopes import scopes_disabled

django.setup()

from pretix.base.models import Organizer, Team, User  # noqa: E402

# The tables are made from the models, because the migrations take minutes.
settings.MIGRATION_MODULES = {app.label: None for app in apps.get_app_configs()}
call_command("migrate", run_syncdb=True, verbosity=0)

with scopes_disabled():
    organizer = Organizer.objects.create(name="Club", slug="club")
    event = organizer.events.create(
        name="Concert", slug="concert", currency="EUR", live=True, date_from=datetime(2099, 1, 1, tzinfo=timezone.utc)
    )
    ticket = event.items.create(name="Ticket", default_price=20, admission=True)
    event.quotas.create(name="Seats", size=100_000).items.add(ticket)
    event.checkin_lists.create(name="Entrance", all_products=True)

    # The fields for permissions are named `can_...` in the versions of 2025, and `all_...` in the later ones.
    rights = {field.name: True for field in Team._meta.fields if field.name.startswith(("can_", "all_"))}
    team = organizer.teams.create(name="Staff", **rights)
    team.tokens.create(name="Tests", token="token")
    user = User.objects.create_user("ann@example.com", "password")
    # Notifications are mails, which are costly to render.
    user.notifications_send = False
    user.save()
    team.members.add(user)
