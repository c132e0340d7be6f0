class NoThumbnails:
    """A backend for both sorl-thumbnail and Oscar that makes no images, which would cost much CPU."""

    def get_thumbnail(self, *arguments, **options):
        return None

    generate_thumbnail = get_thumbnail
