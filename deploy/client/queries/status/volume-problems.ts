// Finds the problems of volumes and their backups. A volume that never had a backup is a choice, not a problem. Pure.

import { shellWord } from "../../../../proto/base/shell.ts";
import type { Finding } from "../../../../proto/model/monitoring/conditions.ts";
import { volumeFailedOver, volumeUnprotected } from "../../../../proto/model/monitoring/failover-conditions.ts";
import {
  backupFailed,
  backupOverdue,
  backupScheduleEnded,
  backupSeriesLeft,
  replicaTrouble,
  restoreTestFailed,
  volumeFull,
} from "../../../../proto/model/monitoring/volume-conditions.ts";
import type { Snapshot } from "../snapshot.ts";
import { type Problem, type ProblemKind, problem } from "./problem.ts";
import { type Evidence, lastingServices, stackOf } from "./service-problems.ts";

/** By volume, the stacks that own or use it. */
export function volumeStacks(snapshot: Snapshot): ReadonlyMap<string, readonly string[]> {
  const ofServices = new Map(lastingServices(snapshot).map((service) => [service.spec.name, stackOf(service)]));
  const pairs = [
    ...snapshot.volumes
      .values()
      .map(({ homeOf, name, stack }) => ({ name, stacks: [stack, ...homeOf.map((each) => ofServices.get(each))] })),
    ...snapshot.backupStates.values().map(({ stack, volume }) => ({ name: volume, stacks: [stack] })),
  ];
  return new Map(
    [...Map.groupBy(pairs, ({ name }) => name)].map(([name, all]) => {
      const named = new Set(all.flatMap(({ stacks }) => stacks).flatMap((stack) => stack || []));
      return [name, named.size === 0 ? [""] : [...named].sort()];
    }),
  );
}

export function* volumeProblems({ nowMs, snapshot }: Evidence): Generator<Problem> {
  const stacks = volumeStacks(snapshot);
  /** The empty name stands for the cluster's state. */
  const finder = (name: string) =>
    function* (kind: ProblemKind, finding: Finding, command: string): Generator<Problem> {
      if (typeof finding !== "object") return;
      yield problem(kind, {
        subject: finding.objectName,
        reason: finding.reason,
        command:
          name === "" && command === "backups "
            ? "tsswarm system backup --list"
            : `tsswarm volume ${command}${name && shellWord(name)}`.trimEnd(),
        object: { type: "volume", ref: name },
        stacks: name === "" ? undefined : (stacks.get(name) ?? [""]),
      });
    };
  for (const state of snapshot.backupStates.values()) {
    const found = finder(state.volume);
    const failure = backupFailed(state);
    yield* found("New backup series", backupSeriesLeft(state), "backups ");
    yield* found("Backup schedule ended", backupScheduleEnded(state), "backups ");
    yield* found("Backup failed", failure, "backups --schedules ");
    if (typeof failure !== "object")
      yield* found("Backup overdue", backupOverdue(state, nowMs), "backups --schedules ");
  }
  for (const test of snapshot.restoreTests.values())
    yield* finder(test.volume)("Restore test failed", restoreTestFailed([test]), "backups ");
  const named = Map.groupBy(lastingServices(snapshot), ({ spec }) => spec.name);
  const jobs = Map.groupBy(snapshot.volumeJobs.values(), ({ volume }) => volume);
  const volumes = Map.groupBy(snapshot.volumes.values(), (copy) => copy.name);
  for (const [name, copies] of volumes) {
    const [found, list] = [finder(name), "ls --cluster --filter name="];
    const services = copies.flatMap(({ homeOf }) => homeOf).flatMap((each) => named.get(each) ?? []);
    yield* found("Volume nearly full", volumeFull(copies), list);
    yield* found("Volume unprotected", volumeUnprotected(copies, nowMs), list);
    yield* found(
      "Volume failed over",
      volumeFailedOver(copies, (other) => volumes.get(other) ?? []),
      list,
    );
    yield* found(
      "Replica outdated or missing",
      replicaTrouble({ copies, services, jobs: jobs.get(name) ?? [] }, nowMs),
      list,
    );
  }
}
