{{- with (.Values.directory).content }}
# A Secret, because accounts may have password hashes.
apiVersion: v1
kind: Secret
metadata:
  {{- include "sterna.metadata" (list $ (include "sterna.directorySuffix" $) dict) | nindent 2 }}
data:
  values.json: {{ toJson . | b64enc }}
{{- end }}
{{- range $name, $job := include "sterna.jobs" . | fromYaml }}
{{- $pod := include "sterna.jobPod" (list $ $name $job) }}
---
# The pod of a Job cannot be changed, so the name contains its hash. With notAfter, a new image makes no new Job.
apiVersion: batch/v1
kind: Job
metadata:
  {{- $identity := ternary (fromYaml $pod) $job (empty $job.notAfter) }}
  {{- include "sterna.metadata" (list $ (printf "-%s-%s" $name (toJson $identity | sha256sum | trunc 8)) dict) | nindent 2 }}
spec:
  {{- if $job.notAfter }}
  backoffLimit: 0
  {{- else }}
  # The command fails until a server is ready. Eight retries take about half an hour.
  backoffLimit: 8
  {{- end }}
  template:
    {{- $pod | nindent 4 }}
{{- end }}
