// A container's state in Docker's JSON, and the status text of `docker ps`.

import type { ContainerState, HealthView } from "../../../../agent/index.ts";
import { humanDuration } from "../../../../proto/base/units.ts";
import type { ContainerDetails } from "../../../docker/json/responses.ts";
import { type JsonObject, type Json, isoTime } from "../../../docker/json/value.ts";

const NEVER = "0001-01-01T00:00:00Z";

/** Docker's definition: the containers that `ps` shows without --all. */
export function isRunning({ status }: ContainerState): boolean {
  return status === "running" || status === "paused" || status === "restarting";
}

export function stateJson(state: ContainerState): JsonObject & ContainerDetails["State"] {
  return {
    Status: state.status,
    Running: isRunning(state),
    Paused: state.status === "paused",
    Restarting: state.status === "restarting",
    OOMKilled: state.oomKilled,
    Dead: state.status === "dead",
    Pid: state.pid,
    ExitCode: state.exitCode,
    Error: state.error,
    StartedAt: isoTime(state.startedAtMs) || NEVER,
    FinishedAt: isoTime(state.finishedAtMs) || NEVER,
    ...(state.health === undefined ? {} : { Health: healthJson(state.health) }),
  };
}

function healthJson({ status, failingStreak, log }: HealthView): Json {
  const results = log.map(({ startedAtMs, endedAtMs, exitCode, output }) => ({
    Start: isoTime(startedAtMs),
    End: isoTime(endedAtMs),
    ExitCode: exitCode,
    Output: output,
  }));
  return { Status: status, FailingStreak: failingStreak, Log: results };
}

export function statusText(state: ContainerState, nowMs: number): string {
  const { exitCode, finishedAtMs, health, startedAtMs, status } = state;
  switch (status) {
    case "running":
    case "paused": {
      const note = status === "paused" ? "Paused" : health?.status.replace("starting", "health: starting");
      return `Up ${humanDuration(nowMs - startedAtMs)}${note === undefined ? "" : ` (${note})`}`;
    }
    case "restarting":
      return `Restarting (${exitCode}) ${humanDuration(nowMs - finishedAtMs)} ago`;
    case "exited":
      return `Exited (${exitCode}) ${humanDuration(nowMs - finishedAtMs)} ago`;
    case "created":
      return "Created";
    case "removing":
      return "Removal In Progress";
    case "dead":
      return "Dead";
  }
}
