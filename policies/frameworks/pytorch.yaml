# A plain PyTorch loop with waferd.resumable(). Keys: wafer-framework(5).
apiVersion: wafer/v1
kind: Framework
name: pytorch
adapter: pytorch
