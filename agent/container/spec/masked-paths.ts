// Masks the CPUs' thermal throttling counters, as Docker does, because they are a side channel into other workloads.

import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";

const THERMAL_THROTTLE = "thermal_throttle";
const PROCESSORS = "/sys/devices/system/cpu";

/** Returns paths inside the container. `processors` is the host directory that lists the CPUs. */
export async function hostMaskedPaths(processors: string = PROCESSORS): Promise<readonly string[]> {
  const names = (await readdir(processors)).filter((name) => /^cpu\d+$/.test(name));
  const telling = names.filter((name) => existsSync(join(processors, name, THERMAL_THROTTLE)));
  return telling.map((name) => join(PROCESSORS, name, THERMAL_THROTTLE));
}
