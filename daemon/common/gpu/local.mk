# daemon/common/gpu — what Waferd knows about the GPUs of a vendor; pure: links model and base
noinst_LIBRARIES += libgpu.a
libgpu_a_SOURCES = \
  daemon/common/gpu/devices.c daemon/common/gpu/devices.h \
  daemon/common/gpu/nvidia.c \
  daemon/common/gpu/vendor.h
