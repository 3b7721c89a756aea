"""The modules of .ci/qualify.

Reading order: `model` (parts, cells and results), `catalog` (all parts), `steps` (how a part runs), `workspace` (the
builds that parts share), `processes` (time limits and clean-up), `state` (saved results), `schedule` (which part runs
next), `table`, `command`. `database_status` asks FoundationDB for its version.
"""
