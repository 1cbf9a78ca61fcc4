apiVersion: v1
kind: Pod
metadata: {name: shop}
spec:
  initContainers: {{- include "concordkv.sidecar" .Subcharts.concordkv | nindent 4 }}
  volumes: {{- include "concordkv.sidecarVolume" .Subcharts.concordkv | nindent 4 }}
  containers:
    - name: shop
      image: shop
      env:
        - name: PASSWORD
          valueFrom:
            secretKeyRef: {{ include "concordkv.passwordRef" .Subcharts.concordkv }}
        - {name: REDIS_URL, value: "redis://:$(PASSWORD)@127.0.0.1:6379"}
