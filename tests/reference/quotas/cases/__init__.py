"""The cases by theme. A theme's place is the number of its vector file."""

from quotas.cases import calendars, edges, random_calendars, random_worlds, saved_codes, steps, tables, usage, worked

THEMES = [worked, edges, tables, random_worlds, calendars, steps, saved_codes, random_calendars, usage]
