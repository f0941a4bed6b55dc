// Makes the device type `cuda` usable without a GPU. The "device memory" is host memory.
// This file holds only what Python cannot register: a device guard, the hooks, and zero-copy relabelling of tensors.
#include <ATen/CPUGeneratorImpl.h>
#include <ATen/core/TensorBase.h>
#include <ATen/detail/CUDAHooksInterface.h>
#include <ATen/native/transformers/attention.h>
#include <c10/core/CPUAllocator.h>
#include <c10/core/impl/DeviceGuardImplInterface.h>

#include <atomic>

using namespace c10;

namespace {
constexpr DeviceIndex kCount = 2;
thread_local DeviceIndex current = 0;
std::atomic<int64_t> live{0}, peak{0};

struct Guard final : impl::NoOpDeviceGuardImpl<kCUDA> {
  Device getDevice() const override { return Device(kCUDA, current); }
  void uncheckedSetDevice(Device d) const noexcept override { current = d.has_index() ? d.index() : current; }
  void setDevice(Device d) const override { uncheckedSetDevice(d); }
  Device exchangeDevice(Device d) const override { auto old = getDevice(); setDevice(d); return old; }
  Stream getStream(Device d) const noexcept override { return Stream(Stream::DEFAULT, d.has_index() ? d : getDevice()); }
  Stream getDefaultStream(Device d) const override { return getStream(d); }
  Stream exchangeStream(Stream s) const noexcept override { return s; }
  DeviceIndex deviceCount() const noexcept override { return kCount; }
  void record(void**, const Stream&, const DeviceIndex, const EventFlag) const override {}
  void block(void*, const Stream&) const override {}
  bool queryEvent(void*) const override { return true; }
  void synchronizeDevice(const DeviceIndex) const override {}
};

struct Hooks final : at::CUDAHooksInterface {
  void init() const override {}
  bool isBuilt() const override { return true; }
  bool isAvailable() const override { return true; }
  bool hasCUDA() const override { return true; }
  bool hasPrimaryContext(DeviceIndex) const override { return true; }
  DeviceIndex deviceCount() const override { return kCount; }
  int getNumGPUs() const override { return kCount; }
  DeviceIndex current_device() const override { return current; }
  DeviceIndex getCurrentDevice() const override { return current; }
  Allocator* getPinnedMemoryAllocator() const override { return GetCPUAllocator(); }
  const at::Generator& getDefaultGenerator(DeviceIndex) const override { return at::detail::getDefaultCPUGenerator(); }
};

// A relabelled storage keeps the original alive. `counted` is the size if the original is a host allocation.
struct Alias { Storage original; int64_t counted; };
void release(void* alias) { live -= static_cast<Alias*>(alias)->counted; delete static_cast<Alias*>(alias); }

Storage relabel(const Storage& storage, Device device) {
  if (auto* alias = storage.data_ptr().cast_context<Alias>(&release); alias && alias->original.device() == device)
    return alias->original;
  int64_t counted = device.is_cuda() ? storage.nbytes() : 0;
  peak = std::max<int64_t>(peak, live += counted);
  DataPtr data(const_cast<void*>(storage.data()), new Alias{storage, counted}, &release, device);
  return Storage(Storage::use_byte_size_t(), storage.nbytes(), std::move(data), GetCPUAllocator(), true);
}
}  // namespace

C10_REGISTER_GUARD_IMPL(CUDA, Guard)
// torch has created its default hooks before any library can register others. Neither class has data members.
static_assert(sizeof(Hooks) == sizeof(at::CUDAHooksInterface));
static auto* hooks = new (const_cast<at::CUDAHooksInterface*>(&at::detail::getCUDAHooks())) Hooks;
// A CUDA build would ask the card for its kernel of attention.
static bool plain_attention = (at::native::_fused_sdp_choice_stub.set_cuda_dispatch_ptr(nullptr), true);

// Points `target` at the memory and layout of `source`, and labels it with `index` (-1 is the CPU).
extern "C" void rebind(TensorImpl* target, TensorImpl* source, int index) {
  Device device = index < 0 ? Device(kCPU) : Device(kCUDA, index);
  if (target->device().type() != device.type()) target->_change_backend_component_keys(device);
  bool allowed = target->allow_tensor_metadata_change();
  target->set_allow_tensor_metadata_change(true);
  target->set_storage_keep_dtype(relabel(source->storage(), device));
  if (target != source) target->set_sizes_and_strides(source->sizes(), source->strides(), source->storage_offset());
  target->set_allow_tensor_metadata_change(allowed);
}
extern "C" int64_t live_bytes() { return live; }
extern "C" int64_t peak_bytes(int reset) { return reset ? peak.exchange(live) : peak.load(); }
extern "C" int current_device(int index) { return current = index < 0 ? current : index; }
