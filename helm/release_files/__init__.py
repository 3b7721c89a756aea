"""Writes the files of a release, for helm/package, helm/release and helm/image-notices.

`source` describes the clone, `archive` writes tar files, and `components` lists what others wrote. Each other module
writes one kind of file.
"""
