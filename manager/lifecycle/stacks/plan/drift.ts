// Finds how a running stack differs from its files. A deploy stores a hash of each spec that it plans, and the revision
// with that hash provides the details later.

import { isObject } from "../../../../proto/base/json.ts";
import { sha256Hex } from "../../../../proto/base/sha256.ts";
import { ServiceSpec } from "../../../../proto/gen/specs.ts";
import {
  type StackDifference,
  type StackFingerprint,
  StackFingerprints,
  type StackVersion,
} from "../../../../proto/gen/stack-versions.ts";
import type { StackSpec } from "../../../../proto/gen/stacks.ts";
import { imageWithDigest } from "../../../../proto/model/image/service-image.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { withReplicaCount } from "../../../../proto/model/service/autoscale.ts";
import { specDifferences } from "../../../../proto/model/service/spec-diff.ts";
import { deployedServices, liveServiceNamed } from "../../../persistence/store/lookups.ts";
import { revisionsIn, revisionsOf } from "../../../persistence/store/revisions.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { mapReferences } from "../../../mechanisms/secret-store/references.ts";
import { withNetworkNames } from "../../services/networks.ts";
import { compareText } from "../../../../proto/base/text.ts";
import type { Draft } from "./draft.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { withoutKeptVolumes } from "../../../../proto/model/volume/anonymous.ts";

type Named = Pick<StackFingerprint, "kind" | "name">;

/** Together, these keep a response within one message. */
const MAX = { objects: 100, lines: 20, characters: 300 };

/** Returns an encoded StackFingerprints for a draft that is fully planned. */
export async function fingerprintsOf(draft: Draft, stack: StackSpec): Promise<Uint8Array> {
  const named = [
    ...stack.services.map(({ spec }) => ({ kind: "service", name: spec?.name ?? "" })),
    ...(["secret", "config", "network"] as const).flatMap((kind) =>
      stack[`${kind}s`].map(({ name }) => ({ kind, name })),
    ),
  ];
  const objects = await draft.map(
    named,
    ({ name }) => name,
    (each) => ({ ...each, value: valueOf(draft.view, stack.name, each) ?? "" }),
  );
  return StackFingerprints.encode({ objects }).finish();
}

/** A release that is deployed again has its manual changes too, and those still differ from its files. */
export function withDriftOf(view: ReadTx, base: StackVersion, fingerprints: Uint8Array): Uint8Array {
  const revisions = revisionsIn(view, base);
  const planned = new Map(
    StackFingerprints.decode(fingerprints).objects.map((each) => [`${each.kind} ${each.name}`, each]),
  );
  const objects = StackFingerprints.decode(base.fingerprints).objects.map((earlier) => {
    const spec = revisions.get(earlier.name)?.spec;
    const hasDrifted =
      earlier.kind === "service" && (spec === undefined || hashOf(comparable(view, spec)) !== earlier.value);
    return hasDrifted ? earlier : (planned.get(`${earlier.kind} ${earlier.name}`) ?? earlier);
  });
  return StackFingerprints.encode({ objects }).finish();
}

export function driftOf(view: ReadTx, { fingerprints, stack }: StackVersion): StackDifference[] {
  const { objects } = StackFingerprints.decode(fingerprints);
  const listed = new Set(objects.filter(({ kind }) => kind === "service").map(({ name }) => name));
  const added = deployedServices(view)
    .filter(({ spec }) => belongsTo(spec, stack) && !listed.has(spec.name))
    .map(({ spec }) => ({ kind: "service", name: spec.name, change: "added", lines: [] }));
  const changed = objects.values().flatMap((deployed) => {
    const { kind, name } = deployed;
    const value = valueOf(view, stack, deployed);
    if (value === deployed.value) return [];
    if (value === undefined) return [{ kind, name, change: "removed", lines: [] }];
    const lines =
      kind === "service" ? serviceLines(view, deployed) : [`~ content: version ${deployed.value} -> ${value}`];
    return [{ kind, name, change: "changed", lines }];
  });
  return [...changed.take(MAX.objects), ...added.slice(0, MAX.objects)];
}

/** Undefined if the object does not exist, or is another stack's service, whose settings the caller may not read. */
function valueOf(view: ReadTx, stack: string, { kind, name }: Named): string | undefined {
  if (kind === "secret" || kind === "config") return view[`${kind}s`].byName(name)[0]?.current.toString();
  if (kind === "network") return view.networks.byName(name).length > 0 ? "" : undefined;
  const service = liveServiceNamed(view, name);
  return service !== undefined && belongsTo(service.spec, stack) ? hashOf(comparable(view, service.spec)) : undefined;
}

function serviceLines(view: ReadTx, { name, value }: StackFingerprint): readonly string[] {
  const service = liveServiceNamed(view, name);
  const deployed = revisionsOf(view, service?.id ?? "").find(({ spec }) => hashOf(comparable(view, spec)) === value);
  if (service === undefined || deployed === undefined) return [];
  const lines = specDifferences(comparable(view, deployed.spec), comparable(view, service.spec));
  return [
    ...lines
      .slice(0, MAX.lines)
      .map((line) => (line.length > MAX.characters ? `${line.slice(0, MAX.characters)}...` : line)),
    ...(lines.length > MAX.lines ? [`and ${lines.length - MAX.lines} more`] : []),
  ];
}

/** Leaves out what no file determines: IDs, restarts, the versions of secrets and the autoscaler's count. */
function comparable(view: ReadTx, stored: NormalizedServiceSpec): NormalizedServiceSpec {
  const spec = mapReferences(withNetworkNames(view, withoutKeptVolumes(stored)), (reference) => ({
    ...reference,
    id: "",
    version: 0,
    access: undefined,
  }));
  const { container, placement } = spec.task;
  const mounts = container.mounts.map((mount) => ({ ...mount, volumeStaysPlain: undefined }));
  const task = {
    ...spec.task,
    forceUpdate: 0,
    container: {
      ...container,
      mounts,
      image: imageWithDigest(container),
      imageDigest: undefined,
      localImage: undefined,
      pinsLater: undefined,
    },
    placement: { ...placement, imagePlatforms: [] },
  };
  return {
    ...(spec.autoscale === undefined ? spec : withReplicaCount(spec, spec.autoscale.min)),
    task,
    endpoint: { ...spec.endpoint, ports: spec.endpoint.ports.map((port) => ({ ...port, keptOpen: undefined })) },
    dockerForm: undefined,
  };
}

/** The protobuf encoding stays the same when a release adds fields. */
function hashOf(spec: ServiceSpec): string {
  return sha256Hex(ServiceSpec.encode(withSortedKeys(spec) as ServiceSpec).finish()).slice(0, 16);
}

function withSortedKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withSortedKeys);
  if (!isObject(value) || ArrayBuffer.isView(value)) return value;
  return Object.fromEntries(
    Object.keys(value)
      .sort(compareText)
      .map((key) => [key, withSortedKeys(value[key])]),
  );
}
