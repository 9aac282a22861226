// Works out which changes a Docker API client intends when it sends back a full spec. Clients drop unknown settings,
// fill in defaults and sort lists. The request is therefore compared with the spec that the client was shown, and only
// the differences are applied to the stored spec.

import { isDeepStrictEqual } from "node:util";
import { unlessInvalid } from "../../../../proto/base/errors.ts";
import type { ContainerSpec, Placement, Resources } from "../../../../proto/gen/specs.ts";
import { fullReference, parseImageReference } from "../../../../proto/model/image/reference.ts";
import type { NormalizedServiceSpec, NormalizedTaskSpec } from "../../../../proto/model/objects.ts";
import { imageWithDigest } from "../../../../proto/model/image/service-image.ts";
import { secretVariables } from "../../../../proto/model/secrets/variables.ts";
import { swapOf, withMemoryLimit } from "../../../../proto/model/task/swap.ts";
import { Fields } from "../../../docker/json/fields.ts";
import { apiSpecJson } from "../../../docker/json/swarm/api-spec.ts";
import { readServiceSpec } from "../../../docker/json/swarm/read-service.ts";
import { isObject } from "../../../docker/json/swarm/json-paths.ts";

interface Versions<T> {
  readonly stored: T;
  readonly shown: T;
  readonly requested: T;
}

/** Lists whose order is irrelevant. */
const SETS = new Set([
  "mounts",
  "ulimits",
  "capabilityAdd",
  "capabilityDrop",
  "groups",
  "secrets",
  "configs",
  "ports",
  "constraints",
]);

/** `requested` must refer to networks by ID. Only a client that `knowsSwap` clears those settings by omitting them. */
export function changedSpec({
  knowsSwap = false,
  requested,
  stored,
}: Omit<Versions<NormalizedServiceSpec>, "shown"> & { readonly knowsSwap?: boolean }): NormalizedServiceSpec {
  const shown = readServiceSpec(Fields.of(apiSpecJson(stored)));
  const spec = merged({ stored, shown, requested }, "") as NormalizedServiceSpec;
  const tasks = { stored: stored.task, shown: shown.task, requested: requested.task };
  const isSameImage = fullImage(requested.task.container) === fullImage(stored.task.container);
  const { image, imageDigest, localImage, pinsLater } = (isSameImage ? stored : requested).task.container;
  const { container, limits, placement } = spec.task;
  // A request lists only the secrets that are files.
  const secrets = [...new Set([...container.secrets, ...secretVariables(stored.task.container)])];
  const task = {
    ...spec.task,
    container: { ...container, image, imageDigest, localImage, pinsLater, secrets },
    limits: { ...limits, ...changedSwap(tasks, knowsSwap) },
    placement: { ...placement, ...changedPlatforms(tasks, isSameImage) },
    networks: changedNetworks(tasks),
  };
  return { ...spec, task };
}

function merged({ requested, shown, stored }: Versions<unknown>, name: string): unknown {
  if (isDeepStrictEqual(comparable(requested, name), comparable(shown, name))) return stored;
  if (!isObject(requested) || !isObject(shown) || !isObject(stored)) return requested;
  const own = (object: object, key: string): unknown =>
    Object.hasOwn(object, key) ? Reflect.get(object, key) : undefined;
  const fields = Object.keys({ ...stored, ...requested }).map(
    (key) =>
      [key, merged({ requested: own(requested, key), shown: own(shown, key), stored: own(stored, key) }, key)] as const,
  );
  return Object.fromEntries(fields.filter(([key, value]) => value !== undefined || Object.hasOwn(requested, key)));
}

function comparable(value: unknown, name: string): unknown {
  if (!Array.isArray(value)) return value;
  // If a variable appears twice, the last value wins.
  if (name === "env") return new Map(value.map((line) => [String(line).split("=", 1)[0], line]));
  return SETS.has(name) ? value.map((item) => JSON.stringify(item, withSortedKeys)).sort() : value;
}

function withSortedKeys(_key: string, value: unknown): unknown {
  return isObject(value) ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value;
}

function changedSwap({ requested, stored }: Versions<NormalizedTaskSpec>, knowsSwap: boolean): Partial<Resources> {
  const [before, after] = [stored.limits, requested.limits];
  const omitted = knowsSwap ? after : before;
  const swap = swapOf(after) ?? swapOf(omitted);
  const { memorySwapBytes } = swap === swapOf(before) ? withMemoryLimit(before, after.memoryBytes) : after;
  return { memorySwapBytes, memorySwappiness: after.memorySwappiness ?? omitted.memorySwappiness };
}

/** Clients shorten docker.io/library/web to web:latest. */
function fullImage(container: ContainerSpec): string {
  const image = imageWithDigest(container);
  // It may be an image ID, or an invalid reference that the managers will reject.
  return unlessInvalid(() => fullReference(parseImageReference(image))) ?? image;
}

/** Docker uses one list for both the platforms that the user requested and those that the image supports. */
function changedPlatforms(
  { requested, shown, stored }: Versions<NormalizedTaskSpec>,
  isSameImage: boolean,
): Partial<Placement> {
  const listed = ({ placement }: NormalizedTaskSpec): Placement["platforms"] => [
    ...placement.platforms,
    ...placement.imagePlatforms,
  ];
  const { imagePlatforms, platforms } = stored.placement;
  const isUntouched = listed(requested).length === 0 || isDeepStrictEqual(listed(requested), listed(shown));
  if (!isUntouched) return {};
  return { platforms, imagePlatforms: isSameImage ? imagePlatforms : requested.placement.imagePlatforms };
}

/** Networks that remain keep their position and static addresses. */
function changedNetworks({ requested, shown, stored }: Versions<NormalizedTaskSpec>): NormalizedTaskSpec["networks"] {
  const kept = stored.networks.flatMap((attachment, index) =>
    requested.networks
      .filter(({ target }) => target === attachment.target)
      .map(
        (again) =>
          merged({ stored: attachment, shown: shown.networks[index], requested: again }, "") as typeof attachment,
      ),
  );
  return [
    ...kept,
    ...requested.networks.filter(({ target }) => stored.networks.every((attachment) => attachment.target !== target)),
  ];
}
