# Adds rspamd and ClamAV to another value set (docs/reference/rare-operations.md#rspamd-and-clamav-in-the-chart).
rspamd:
  enabled: true
clamav:
  enabled: true
