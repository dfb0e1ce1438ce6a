"""The cases by theme. A theme's place is the number of its vector file."""

from quotas.cases import edges, random_worlds, tables, worked

THEMES = [worked, edges, tables, random_worlds]
