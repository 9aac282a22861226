// The views of the service pages. The parameter `service` is a name, an ID or an ID prefix.

import type { NoParams, Status, TaskRow, View } from "./common.ts";

export interface JobSummary {
  /** Such as "0 3 * * * (UTC)". Empty for a job that runs once. */
  readonly schedule: string;
  /** 0 if no run is due. */
  readonly nextRunAtMs: number;
  /** Since the last run started. */
  readonly skipped: number;
  readonly message: string;
  readonly lastRunAtMs: number;
}

export interface ServiceRow {
  readonly id: string;
  readonly name: string;
  /** Empty outside a stack. */
  readonly stack: string;
  /** A value of `--mode`. */
  readonly mode: string;
  /** For a job, the result of its last run. */
  readonly status: Status;
  /** As in `service ls`. */
  readonly replicas: string;
  readonly image: string;
  readonly ports: readonly string[];
  /** The host and path of each route. */
  readonly sites: readonly string[];
  /** KEY=VALUE */
  readonly labels: readonly string[];
  readonly updatedAtMs: number;
  readonly job: JobSummary | undefined;
}

export interface ServiceSummary extends ServiceRow {
  readonly revision: number;
  readonly hasRoutes: boolean;
  readonly autoscales: boolean;
  /** The newest failure of a crash loop. The ID is empty if that task is no longer stored. */
  readonly crash: { readonly taskId: string; readonly reason: string } | undefined;
}

export interface SlotRow {
  /** The slot's number, or the node's ID in global modes. */
  readonly key: string;
  readonly task: TaskRow;
  readonly isWaiting: boolean;
  readonly isOutdated: boolean;
  readonly earlierCount: number;
  /** Newest first, and only for the slot that is open. */
  readonly earlier: readonly TaskRow[];
}

export interface ServiceTasks {
  /** The number of slots, and of those that match the search. */
  readonly total: number;
  readonly matching: number;
  readonly slots: readonly SlotRow[];
}

export interface UpdateStep {
  readonly key: string;
  readonly name: string;
  readonly status: Status;
  readonly before: TaskRow | undefined;
  readonly after: TaskRow | undefined;
}

export interface ServiceUpdate {
  readonly isRollback: boolean;
  readonly status: Status;
  readonly message: string;
  /** Why it was paused or rolled back, unless the message says so. */
  readonly reason: string;
  readonly isCanary: boolean;
  readonly startedAtMs: number;
  /** 0 until it completes. */
  readonly completedAtMs: number;
  readonly updated: number;
  readonly total: number;
  readonly steps: readonly UpdateStep[];
}

export interface Explanation {
  readonly taskId: string;
  readonly reason: string;
  readonly remedies: readonly string[];
  /** A node without rejections accepts the task. */
  readonly verdicts: readonly {
    readonly nodeId: string;
    readonly node: string;
    readonly rejections: readonly string[];
    /** The labels that the task's constraints require, and the node lacks. */
    readonly missingLabels: readonly (readonly [key: string, value: string])[];
  }[];
}

export interface RunTask extends TaskRow {
  readonly exitCode: number | undefined;
}

export interface JobRun {
  readonly number: number;
  readonly status: Status;
  readonly startedAtMs: number;
  /** Undefined while it runs. */
  readonly durationMs: number | undefined;
  readonly taskCount: number;
  /** If there are too many to list, those that did not complete are preferred. */
  readonly tasks: readonly RunTask[];
}

export interface RevisionRow {
  readonly number: number;
  readonly atMs: number;
  readonly author: string;
  readonly action: string;
  readonly image: string;
}

export interface ServiceRevisions {
  /** Newest first. */
  readonly revisions: readonly RevisionRow[];
  readonly from: number;
  readonly to: number;
  /** The lines of `service diff`. Undefined if one of the two is not stored. */
  readonly lines: readonly string[] | undefined;
}

export interface Setting {
  readonly name: string;
  readonly values: readonly string[];
}

export interface ServiceSettings {
  readonly groups: readonly { readonly title: string; readonly settings: readonly Setting[] }[];
  /** KEY=VALUE */
  readonly env: readonly string[];
}

export interface ServiceScaling {
  /** Names and values. A value is empty if it does not apply. */
  readonly policy: readonly (readonly [string, string])[];
  readonly decision:
    | { readonly atMs: number; readonly from: number; readonly to: number; readonly reason: string }
    | undefined;
}

interface Ref {
  readonly service: string;
}

export interface ServiceViews {
  readonly services: View<NoParams, readonly ServiceRow[]>;
  /** Null if there is no such service. */
  readonly service: View<Ref, ServiceSummary | null>;
  readonly serviceTasks: View<Ref & { readonly search: string; readonly open: string }, ServiceTasks>;
  /** Null if the service was never updated. */
  readonly serviceUpdate: View<Ref, ServiceUpdate | null>;
  readonly serviceWhy: View<Ref, readonly Explanation[]>;
  readonly serviceRuns: View<Ref, { readonly total: number; readonly runs: readonly JobRun[] }>;
  /** History has no revisions, so for a past time the page reads the present ones up to the number `last`. */
  readonly serviceRevisions: View<
    Ref & { readonly from: string; readonly to: string; readonly last: string; readonly values?: "shown" },
    ServiceRevisions
  >;
  /** Null if the service does not autoscale. */
  readonly serviceScaling: View<Ref, ServiceScaling | null>;
  readonly serviceSettings: View<Ref, ServiceSettings>;
}
