# Settings whose change reaches the running pods, and restarts none. A name stands for a section or for one setting.
# chart-check compares the lists with docs/reference/settings.md.
include: [filters, login, outbound, policy, queue, smtp.message_octets, smtp.recipients, smtp.recipients_per_day, smtp.recipients_per_hour]
except: [login.hash_memory_kib, login.hash_threads, login.stored_hints, policy.learning, queue.entries]
