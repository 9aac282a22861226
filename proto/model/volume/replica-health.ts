// Decides how old a volume's replicas are, and whether they are outdated or missing. The replica pass, lists, alerts,
// metrics and the dashboard all use these rules.

import type { UnixMs } from "../../base/clock.ts";
import { humanDuration } from "../../base/units.ts";
import { type WarningText, asWarning } from "../../base/warning.ts";
import type { ServiceSpec } from "../../gen/specs.ts";
import { type VolumeCopy, VolumeDisk_State } from "../../gen/volumes.ts";
import { isTemplate } from "../task/template.ts";
import { awaitsActivation, diskStateOf, lineageOf } from "./epoch.ts";
import { REPLICA_INTERVAL_DEFAULT_MS, type SizedOptions, sizedOptionsOf } from "./sized.ts";
import { mountSourceForSlot, rejectsMount } from "./storage.ts";

/** A replica is outdated after this many intervals plus the allowance for a transfer. */
const INTERVALS_MISSED_MAX = 3;
const TRANSFER_ALLOWANCE_MS = 60_000;

interface Service {
  readonly id: string;
  readonly spec?: ServiceSpec | undefined;
}

export interface VolumeReplica<Copy> {
  readonly copy: Copy;
  /** Undefined until its first transfer is complete. */
  readonly ageMs: number | undefined;
  readonly isOutdated: boolean;
}

export interface ReplicaHealth<Copy> {
  readonly home: Copy;
  /** The number of replicas that it should have, without the home. */
  readonly desired: number;
  /** The freshest first. Surplus replicas are left out. */
  readonly replicas: readonly VolumeReplica<Copy>[];
  /** "missing" if fewer than `desired` are complete. */
  readonly state: "ok" | "outdated" | "missing";
  /** For an alert. Empty if the state is "ok". */
  readonly message: string;
  /** When an "ok" state becomes "outdated", unless a replica is refreshed. */
  readonly outdatedAtMs: UnixMs | undefined;
}

/** Returns undefined unless the copy is a complete replica. */
export function replicaAgeMs(copy: VolumeCopy, now: UnixMs): number | undefined {
  const atMs = isVolumeReplica(copy) ? (copy.disk?.replicatedAtMs ?? 0) : 0;
  return atMs === 0 ? undefined : Math.max(0, now - atMs);
}

export function isVolumeReplica(copy: VolumeCopy): boolean {
  return diskStateOf(copy) === VolumeDisk_State.REPLICA && !awaitsActivation(copy);
}

/** The age at which a replica with this interval is outdated. */
export function replicaAgeLimitMs(intervalMs: number): number {
  return INTERVALS_MISSED_MAX * intervalMs + TRANSFER_ALLOWANCE_MS;
}

/**
 * The options that a copy should have: those in the mounts of the services whose home it is, or else its own. The size
 * never shrinks. Undefined for a plain directory for which no service requests a size.
 */
export function desiredOptions(copy: VolumeCopy, services: readonly Service[]): SizedOptions | undefined {
  const requested = services.flatMap((service) => requestedBy(service, copy));
  const { capacityBytes = 0, replicas = 0, replicaIntervalMs = 0 } = copy.disk ?? {};
  if (requested.length === 0 && capacityBytes === 0) return undefined;
  const own = { replicas: replicas || 1, replicaIntervalMs: replicaIntervalMs || REPLICA_INTERVAL_DEFAULT_MS };
  const sources = requested.length > 0 ? requested : [own];
  const losses = requested.flatMap(({ maxLossMs }) => maxLossMs ?? []);
  return {
    capacityBytes: Math.max(capacityBytes, ...requested.map((each) => each.capacityBytes)),
    replicas: Math.max(...sources.map((each) => each.replicas)),
    replicaIntervalMs: Math.min(...sources.map((each) => each.replicaIntervalMs)),
    ...(losses.length > 0 && { maxLossMs: Math.min(...losses) }),
  };
}

/** Whether this is the copy that replicas are taken from: a home, or a sized volume that is used without a service. */
export function isPrimary(copy: VolumeCopy): boolean {
  if (copy.homeOf.length > 0) return true;
  const isActive = awaitsActivation(copy) || diskStateOf(copy) === VolumeDisk_State.ACTIVE;
  return isActive && !copy.stale && (copy.disk?.capacityBytes ?? 0) > 0;
}

/**
 * Returns one entry for each volume that should have replicas. `copies` must include all copies of each name, and
 * `services` the services that have homes among them.
 */
export function replicaHealth<Copy extends VolumeCopy>(
  { copies, services }: { readonly copies: readonly Copy[]; readonly services: readonly Service[] },
  now: UnixMs,
): readonly ReplicaHealth<Copy>[] {
  const byName = Map.groupBy(copies, ({ name }) => name);
  const named = Map.groupBy(services, ({ spec }) => spec?.name ?? "");
  return copies.filter(isPrimary).flatMap((home) => {
    const users = home.homeOf.flatMap((name) => named.get(name) ?? []);
    const options = home.reported ? desiredOptions(home, users) : undefined;
    if (options === undefined || options.replicas <= 1) return [];
    // The leader gives it a lineage unless its service has one copy per node, which is never replicated.
    if (home.homeOf.length === 0 && lineageOf(home) === "") return [];
    return [healthOf(home, { copies: byName.get(home.name) ?? [], options, now })];
  });
}

/** The replicas of the home's lineage, the freshest first. */
export function volumeReplicasOf<Copy extends VolumeCopy>(home: VolumeCopy, copies: readonly Copy[]): readonly Copy[] {
  const lineage = lineageOf(home);
  const rank = ({ disk }: Copy, key: "epoch" | "replicatedAtMs"): number => (disk?.replicatedAtMs ? disk[key] : 0);
  return copies
    .filter((copy) => copy.id !== home.id && isVolumeReplica(copy) && lineage !== "" && lineageOf(copy) === lineage)
    .sort(
      (a, b) =>
        rank(b, "epoch") - rank(a, "epoch") ||
        rank(b, "replicatedAtMs") - rank(a, "replicatedAtMs") ||
        (a.id < b.id ? -1 : 1),
    );
}

/** Says that a volume does not have the size or replicas that a service requests, and how to convert it. */
export function plainVolumeWarning({ hostname, name }: Pick<VolumeCopy, "hostname" | "name">): WarningText {
  return asWarning(
    "volume-options-not-applied",
    `volume ${name} on ${hostname} is a plain directory, so it has no size limit and no replicas: to convert it, deploy the service that is its only writer again with these options`,
  );
}

function healthOf<Copy extends VolumeCopy>(
  home: Copy,
  { copies, now, options }: { readonly copies: readonly Copy[]; readonly options: SizedOptions; readonly now: UnixMs },
): ReplicaHealth<Copy> {
  const desired = options.replicas - 1;
  const limitMs = replicaAgeLimitMs(options.replicaIntervalMs);
  const replicas = volumeReplicasOf(home, copies)
    .slice(0, desired)
    .map((copy) => {
      const ageMs = replicaAgeMs(copy, now);
      return { copy, ageMs, isOutdated: ageMs !== undefined && ageMs >= limitMs };
    });
  const ages = replicas.flatMap(({ ageMs }) => ageMs ?? []);
  const health = { home, desired, replicas, outdatedAtMs: undefined };
  if ((home.disk?.capacityBytes ?? 0) === 0) return { ...health, state: "missing", message: plainVolumeWarning(home) };
  if (ages.length < desired) {
    const unrelated = copies.find((copy) => copy.reported && lineageOf(copy) !== lineageOf(home));
    const hint =
      unrelated === undefined
        ? ""
        : `; ${unrelated.hostname} cannot take one, because it has an unrelated volume of that name`;
    const message = `volume ${home.name} has ${ages.length} of ${desired} replicas${hint}`;
    return { ...health, state: "missing", message };
  }
  const old = replicas.findLast(({ isOutdated }) => isOutdated);
  if (old === undefined)
    return { ...health, state: "ok", message: "", outdatedAtMs: now + limitMs - Math.max(...ages) };
  const age = humanDuration(old.ageMs ?? 0).toLowerCase();
  const message = `the replica of volume ${home.name} on ${old.copy.hostname} is ${age} old`;
  return { ...health, state: "outdated", message };
}

/** The options of the service's mounts of the copy, if it is the service's home. */
export function requestedBy({ id, spec }: Service, copy: VolumeCopy): readonly SizedOptions[] {
  const { homeOf, name } = copy;
  if (spec === undefined || !homeOf.includes(spec.name)) return [];
  const service = { serviceId: id, serviceName: spec.name, serviceLabels: spec.labels };
  return (spec.task?.container?.mounts ?? []).flatMap((mount) => {
    const options = sizedOptionsOf(mount);
    if (options === undefined || rejectsMount(copy, mount)) return [];
    const slots = isTemplate(mount.source) ? [1, ...possibleSlots(name)] : [1];
    return slots.some((slot) => mountSourceForSlot(mount, { ...service, slot }) === name) ? [options] : [];
  });
}

/** Every number of up to five digits in the name. */
function possibleSlots(name: string): readonly number[] {
  return [...name.matchAll(/(?=([1-9]\d{0,4}))/g)].flatMap(([, digits = ""]) =>
    Array.from(digits, (_, index) => Number(digits.slice(0, index + 1))),
  );
}
