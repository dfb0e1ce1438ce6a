"""The cases by theme. A theme's place is the number of its vector file."""

from quotas.cases import bucket_views, calendars, edges, random_calendars, random_worlds, saved_codes, steps, tables
from quotas.cases import usage, worked

THEMES = [worked, edges, tables, random_worlds, calendars, steps, saved_codes, random_calendars, usage, bucket_views]
