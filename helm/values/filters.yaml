# Adds rspamd and ClamAV to another value set (docs/operate/kubernetes-filters.md).
rspamd:
  enabled: true
clamav:
  enabled: true
