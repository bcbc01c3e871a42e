from polyshare.inference.session import CUDA, ProviderChoice


def test_cuda_computes_in_float32_unless_the_user_asks_for_tf32():
    assert ProviderChoice(CUDA, {"device_id": "1"}).all_options() == {"use_tf32": "0", "device_id": "1"}
    assert ProviderChoice(CUDA, {"use_tf32": "1"}).all_options() == {"use_tf32": "1"}
    assert ProviderChoice().all_options() == {}
