-- The rules of two kinds of sites.
-- The partition `gpu` takes only GPU jobs.
-- The partition `routed` may not be named. If it exists, it gets the GPU jobs that name none, and `plain` the others.
local function wants_gpu(job)
    local request = (job.tres_per_job or "") .. (job.tres_per_node or "") .. (job.tres_per_task or "")
    return request:find("gpu") ~= nil
end

function slurm_job_submit(job, partitions, user)
    if job.partition == "gpu" and not wants_gpu(job) then
        slurm.log_user("jobs in the gpu partition must request a GPU")
        return slurm.ERROR
    end
    if job.partition == "routed" then
        slurm.log_user("do not name this partition")
        return slurm.ERROR
    end
    if job.partition == nil and partitions["routed"] then
        job.partition = wants_gpu(job) and "routed" or "plain"
    end
    return slurm.SUCCESS
end

function slurm_job_modify(job, record, partitions, user)
    return slurm.SUCCESS
end
