# A pod with `tar` on the volume of sterna-0, for copying files in and out (docs/operate/kubernetes.md#files).
apiVersion: v1
kind: Pod
metadata: {name: files}
spec:
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, seccompProfile: {type: RuntimeDefault}}
  # Only one machine can mount the volume, but sterna-0 may be stopped.
  affinity:
    podAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector: {matchLabels: {statefulset.kubernetes.io/pod-name: sterna-0}}
  containers:
    - name: files
      image: busybox:1.37
      command: [sleep, "604800"]
      securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: data, mountPath: /var/lib/sterna}]
  volumes:
    - {name: data, persistentVolumeClaim: {claimName: data-sterna-0}}
