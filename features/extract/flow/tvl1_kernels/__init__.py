"""TV-L1 optical flow on a CPU, with the numerical scheme of OpenCV's CUDA code, which TSN and denseflow call.

The method is that of Zach, Pock and Bischof (DAGM 2007), as discretised by Sánchez, Meinhardt-Llopis and Facciolo (IPOL
2013). The flow u = (u1, u2) from image I0 to image I1 minimises the sum over all pixels of

    |∇u1| + |∇u2| + |u - v|² / 2θ + λ |ρ(v)|

where v is an auxiliary copy of u. The functions cite these equations by their numbers here, with d = 1, 2:

    (1) residual       ρ(u) = ∇I1(x + u0) · (u - u0) + I1(x + u0) - I0(x), linearised at the estimate u0
    (2) thresholding   v = u + clip(-ρ(u) / |∇I1|², -λθ, λθ) ∇I1
    (3) primal update  u_d = v_d + θ div p_d
    (4) dual update    p_d = (p_d + τ/θ ∇u_d) / (1 + τ/θ |∇u_d|)
    (5) stopping rule  mean |u - previous u|² ≤ ε²

pyramid  the coarse-to-fine scheme; start here
warping  equation 1
solver   equations 2 to 5
jit      how they are compiled

These modules import numba, so only a job may import them.
"""
