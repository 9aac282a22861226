// Resolves a container's device requests to the edits of CDI devices. Errors that Docker also has keep its text.

import { type SwarmError, errorText, invalid, preconditionError } from "../../../proto/base/errors.ts";
import type { DeviceRequest } from "../../../proto/gen/containers.ts";
import { CDI_DRIVER } from "../../../proto/model/task/device.ts";
import { type CdiCatalog, readCdiCatalog } from "./catalog.ts";
import { type Edits, readEdits } from "./edits.ts";

/** The CDI kind that serves `--gpus` for each of Docker's drivers, in order of preference. */
const GPU_KINDS = [
  ["nvidia", "nvidia.com/gpu"],
  ["amd", "amd.com/gpu"],
] as const;

/** A file's common edits come once, before those of its first device. Throws InvalidArgument or FailedPrecondition. */
export async function requestedEdits(
  requests: readonly DeviceRequest[],
  dirs: readonly string[],
): Promise<readonly Edits[]> {
  if (requests.length === 0) return [];
  const catalog = await readCdiCatalog(dirs);
  const names = [...new Set(requests.flatMap((request) => namesOf(request, catalog)))];
  const missing = names.filter((name) => !catalog.devices.has(name));
  if (missing.length > 0) {
    const hints = [`define them in ${dirs.join(" or ")}`, ...catalog.problems.slice(0, 3)];
    throw injectionError(`unresolvable CDI devices ${missing.join(", ")}; ${hints.join("; ")}`);
  }
  const devices = names.flatMap((name) => catalog.devices.get(name) ?? []);
  return devices.flatMap(({ commonEdits, edits, file }, index) => {
    const isFirst = devices.findIndex((other) => other.file === file) === index;
    try {
      return [...(isFirst ? [commonEdits] : []), edits].map(readEdits);
    } catch (error) {
      throw injectionError(`${file}: ${errorText(error)}`);
    }
  });
}

export function injectionError(reason: string): SwarmError {
  return preconditionError(`CDI device injection failed: ${reason}`);
}

function namesOf(request: DeviceRequest, catalog: CdiCatalog): readonly string[] {
  const { count, deviceIds, driver } = request;
  if (driver === CDI_DRIVER) {
    if (count !== 0) throw invalid("unexpected count in CDI device request");
    return deviceIds;
  }
  const kind = gpuKind(request, catalog);
  if (count !== 0 && deviceIds.length > 0) throw invalid("cannot set both Count and DeviceIDs on device request");
  const ids = count < 0 ? ["all"] : [...deviceIds, ...Array.from({ length: count }, (_, index) => index)];
  return ids.map((id) => `${kind}=${id}`);
}

function gpuKind({ capabilities, driver }: DeviceRequest, { devices, problems }: CdiCatalog): string {
  const isForGpus = driver !== "" || capabilities.some(({ names }) => names.includes("gpu"));
  const [, kind] =
    GPU_KINDS.find(
      ([name, kind]) => ["", name].includes(driver) && devices.keys().some((each) => each.startsWith(`${kind}=`)),
    ) ?? [];
  if (isForGpus && kind !== undefined) return kind;
  const sets = capabilities.map(({ names }) => `[${names.join(" ")}]`).join(" ");
  const hints = ["GPUs need a CDI specification, such as from nvidia-ctk cdi generate", ...problems.slice(0, 3)];
  throw preconditionError(
    `could not select device driver "${driver}" with capabilities: [${sets}]; ${hints.join("; ")}`,
  );
}
