// Validates a task template: its container, resources, restart policy and placement.

import { type Resources, type RestartPolicy, RestartPolicy_Condition } from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { NormalizedTaskSpec } from "../../../proto/model/objects.ts";
import { checkContainer } from "./container.ts";
import { checkGenericResources, checkPlacement } from "./placement.ts";
import { type Field, checkEnum, checkNumber, invalidField, fieldError } from "./fields.ts";

const MEMORY_BYTES_MIN = 4 * 1_048_576;
const MEMORY_BYTES_MAX = 2 ** 50;
const NANO_CPUS_MIN = 1_000_000;
const NANO_CPUS_MAX = 4_096 * 1_000_000_000;

export function checkTask({ path, value: task }: Field<NormalizedTaskSpec>): void {
  checkContainer({ path: `${path}.container`, value: task.container });
  checkResources({ path: `${path}.limits`, value: task.limits });
  checkResources({ path: `${path}.reservations`, value: task.reservations });
  checkGenericResources({ path: `${path}.limits.generic`, value: task.limits.generic });
  checkGenericResources({ path: `${path}.reservations.generic`, value: task.reservations.generic });
  checkSwap(task);
  checkRestart({ path: `${path}.restart`, value: task.restart });
  checkPlacement({ path: `${path}.placement`, value: task.placement });
}

function checkResources({ path, value }: Field<Resources>): void {
  const cpus = { path: `${path}.nano_cpus`, value: value.nanoCpus };
  if (value.nanoCpus !== 0 && (value.nanoCpus < NANO_CPUS_MIN || value.nanoCpus > NANO_CPUS_MAX))
    throw invalidField(cpus, "it must be from 0.001 to 4096 CPUs, in billionths of a CPU");
  const memory = { path: `${path}.memory_bytes`, value: value.memoryBytes };
  if (value.memoryBytes !== 0 && (value.memoryBytes < MEMORY_BYTES_MIN || value.memoryBytes > MEMORY_BYTES_MAX))
    throw invalidField(memory, "memory must be at least 4MiB (4194304 bytes) and at most 1PiB");
}

/** The swap limit includes memory, so it cannot be below the memory limit. */
function checkSwap({ limits, reservations }: NormalizedTaskSpec): void {
  if (reservations.memorySwapBytes !== undefined || reservations.memorySwappiness !== undefined)
    throw fieldError(
      "task.reservations.memory_swap_bytes",
      "swap cannot be reserved: set task.limits.memory_swap_bytes",
    );
  const { memorySwapBytes: swap } = limits;
  if (swap === undefined) return;
  const field = { path: "task.limits.memory_swap_bytes", value: swap };
  checkNumber(field, { min: -1, max: MEMORY_BYTES_MAX });
  if (limits.memoryBytes === 0) throw invalidField(field, "it requires a memory limit: set task.limits.memory_bytes");
  if (swap !== -1 && swap < limits.memoryBytes)
    throw invalidField(
      field,
      `it is memory plus swap, so it must be at least the memory limit (${limits.memoryBytes} bytes)`,
    );
}

function checkRestart({ path, value: restart }: Field<RestartPolicy>): void {
  checkEnum({ path: `${path}.condition`, value: restart.condition }, RestartPolicy_Condition);
  const delayMs = restart.delayMs ?? DEFAULTS.restartDelayMs;
  const longest = { path: `${path}.max_delay_ms`, value: restart.maxDelayMs ?? delayMs };
  if (longest.value < delayMs)
    throw invalidField(longest, `it must be at least the restart delay of ${delayMs} (--restart-delay)`);
}
