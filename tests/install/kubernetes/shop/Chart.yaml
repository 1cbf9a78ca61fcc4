# An application with ConcordKV as its subchart, and the gateway as its sidecar.
apiVersion: v2
name: shop
version: 1.0.0
dependencies:
  - {name: concordkv, version: ">=0.6.0-0", repository: "file://../../../../kubernetes/chart", condition: concordkv.enabled}
