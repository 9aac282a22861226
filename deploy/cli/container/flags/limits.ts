// The flags that `update` shares with `run` and `create`: resource limits and the restart policy.

import { invalid } from "../../../../proto/base/errors.ts";
import { parseBytes, parseCpus } from "../../../../proto/base/units.ts";
import { type FieldFlag, bytesOrUnlimited, integer } from "./field.ts";

export const LIMIT_FLAGS: readonly FieldFlag[] = [
  ["--cpu-period <int>", "CpuPeriod", "Length of a CPU period, in microseconds", integer(0)],
  ["--cpu-quota <int>", "CpuQuota", "CPU time in each period, in microseconds", integer(-1)],
  ["-c, --cpu-shares <int>", "CpuShares", "CPU shares (relative weight)", integer(0)],
  ["--cpus <decimal>", "NanoCpus", "Number of CPUs", parseCpus],
  ["--cpuset-cpus <string>", "CpusetCpus", "CPUs the container may run on (0-3, 0,1)"],
  ["--cpuset-mems <string>", "CpusetMems", "Memory nodes the container may use (0-3, 0,1)"],
  ["-m, --memory <bytes>", "Memory", "Memory limit", parseBytes],
  ["--memory-reservation <bytes>", "MemoryReservation", "Memory soft limit", parseBytes],
  ["--memory-swap <bytes>", "MemorySwap", "Limit for memory plus swap (-1 for unlimited swap)", bytesOrUnlimited],
  ["--pids-limit <int>", "PidsLimit", "Maximum number of processes and threads (-1 for unlimited)", integer(-1)],
  ["--restart <string>", "RestartPolicy", "Restart policy (no, always, unless-stopped, on-failure[:N])", restartPolicy],
];

function restartPolicy(text: string): object {
  if (!/^(|no|always|unless-stopped|on-failure(:\d{1,9})?)$/.test(text))
    throw invalid("it must be no, always, unless-stopped, on-failure or on-failure:RETRIES");
  const [name, retries = 0] = text.split(":");
  return { Name: name, MaximumRetryCount: Number(retries) };
}
