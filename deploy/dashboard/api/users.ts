// Users, their quotas, and the actions that change them.

import type { NoParams, Status, View } from "./common.ts";

/** The labels of a user's settings, by the name of their flag. */
export const USER_LISTS = { sso: "Single sign-on", stack: "Stacks", allow: "Grants" } as const;
export const USER_QUOTAS = {
  "limit-replicas": "Replicas",
  "limit-cpu": "CPUs",
  "limit-memory": "Memory",
  "limit-volume-size": "Volume size",
  "limit-backups": "Backups",
  "limit-builds": "Concurrent builds",
} as const;
export const USER_SWITCHES = {
  "exclude-managers": "Keep tasks off managers",
  "require-userns": "Run tasks in user namespaces",
} as const;

export type Quota = keyof typeof USER_QUOTAS;
export type UserSetting = "role" | keyof typeof USER_LISTS | Quota | keyof typeof USER_SWITCHES;

/** Text as typed. A list has one entry per line, and a switch is "on". What is not set is empty or absent. */
export type UserSettings = Readonly<Partial<Record<UserSetting, string>>>;

export function keysOf<K extends string>(table: Readonly<Record<K, unknown>>): readonly K[] {
  return Object.keys(table) as K[];
}

export function entriesIn(list: string = ""): readonly string[] {
  return list.split("\n").flatMap((line) => line.trim() || []);
}

/** Only the difference is applied, so a form never undoes a change that was made while it was open. */
export interface UserEdit {
  readonly kind: "user-create" | "user-update";
  readonly user: string;
  readonly before: UserSettings;
  readonly after: UserSettings;
}

export interface UserAccessAction {
  readonly kind: "user-suspend" | "user-resume" | "user-remove";
  readonly user: string;
}

export interface UserRow {
  readonly name: string;
  readonly isSelf: boolean;
  readonly status: Status;
  /** Of the newest context file. 0 if there is none. */
  readonly expiresAtMs: number;
  /** The list of users omits the grants, which can be large. */
  readonly settings: UserSettings;
}

export interface UserDetails extends UserRow {
  readonly version: string;
  readonly isSuspended: boolean;
  readonly isUnconfirmed: boolean;
  readonly createdAtMs: number;
  /** The deployed stacks that a deployer may change. */
  readonly deployed: readonly string[];
}

export interface QuotaRow {
  readonly label: string;
  /** Such as "2 of 10". */
  readonly text: string;
  /** Absent unless both the use and the limit are known. */
  readonly share?: number;
}

export interface UserViews {
  /** Viewers and deployers get only their own user. */
  readonly users: View<NoParams, { readonly rows: readonly UserRow[]; readonly isComplete: boolean }>;
  readonly user: View<{ readonly name: string }, UserDetails>;
  /** Another `version` of the user loads it again at once. */
  readonly quotas: View<{ readonly name: string; readonly version: string }, readonly QuotaRow[]>;
}
