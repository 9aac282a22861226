// The rows of the permission tables, and the denial of a call that a role lacks. Users know commands rather than RPCs
// and routes, so a row that can be denied names its command and what to use instead.

import { SwarmError, isSwarmError, rewrap } from "../../base/errors.ts";
import { because, reasonFields } from "../../base/reason.ts";
import { UserRole } from "../../gen/users.ts";
import { denied } from "./permissions.ts";
import { type NormalizedUser, ROLE_NAMES } from "./user.ts";

/** For each topic, the closest command that a viewer may run, and a closer one for deployers. */
const ALTERNATIVES = {
  cluster: ["info"],
  users: ["user inspect self"],
  events: ["system events"],
  nodes: ["node ls"],
  networks: ["network ls"],
  routes: ["route ls"],
  files: ["inspect NAME"],
  stacks: ["stack ps STACK"],
  services: ["service inspect SERVICE"],
  tasks: ["service ps SERVICE"],
  stats: ["service stats"],
  create: ["service ls", "service create IMAGE"],
  update: ["service ps SERVICE", "service update SERVICE"],
  logs: ["why SERVICE", "service logs SERVICE"],
  exec: ["why SERVICE", "exec SERVICE.1 COMMAND"],
  copy: ["why SERVICE", "cp SERVICE.1:PATH PATH"],
  run: ["service ls", "service run SERVICE COMMAND"],
  volumes: ["volume ls --cluster"],
  backups: ["volume ls --cluster", "volume backups"],
  trash: ["trash ls"],
  images: ["service ls", "image ls"],
  build: ["service ls", "build PATH"],
} as const;

type Topic = keyof typeof ALTERNATIVES;

/** `command` is the usual one that makes the call, without the program's name. */
export type CallRule =
  | "view"
  | readonly [permission: "deploy" | "admin", command: string, topic: Topic, ...more: Topic[]];

/** The rule for each method of a service. */
export type Permissions<S> = { readonly [K in keyof S]: CallRule };

export function permissionOf(rule: CallRule): "view" | "deploy" | "admin" {
  return rule === "view" ? rule : rule[0];
}

/** Throws PermissionDenied unless the user's role may make the call. */
export function requirePermission({ spec }: NormalizedUser, rule: CallRule): void {
  const isDeployer = spec.role === UserRole.DEPLOYER;
  if (spec.role === UserRole.ADMIN || (isDeployer && permissionOf(rule) !== "admin")) return;
  if (rule === "view") {
    if (spec.role === UserRole.VIEWER) return;
    throw new SwarmError("PermissionDenied", `user ${spec.name} has a role that this manager does not know`);
  }
  const [permission, command, ...topics] = rule;
  const alternatives = new Set(topics.map((topic) => `\`tsswarm ${ALTERNATIVES[topic].at(isDeployer ? -1 : 0)}\``));
  const fields = {
    user: spec.name,
    role: ROLE_NAMES[spec.role],
    command,
    required: permission === "admin" ? "admin" : "deployer or admin",
    alternative: [...alternatives].join(" or "),
  };
  throw new SwarmError("PermissionDenied", denialText(fields), { reason: because("role-required", fields) });
}

/** For a call that the tables permit, but that has no restricted handler or mask. */
export function unrestrictedCall(user: NormalizedUser): SwarmError {
  return denied(user, "may not make this request: it requires the admin role");
}

/** Makes a role's denial name the command that the user ran. Other errors are returned unchanged. */
export function namingCommand(error: unknown, command: string): unknown {
  if (!isSwarmError(error)) return error;
  const fields = reasonFields(error.reason, "role-required");
  // A row such as "login --cluster" or "user inspect USER" says which form of the command is denied.
  if (fields === undefined || /--|[A-Z]/.test(fields.command ?? "")) return error;
  return rewrap(error, denialText({ ...fields, command }));
}

function denialText({ alternative, command, required, role, user }: Partial<Record<string, string>>): string {
  return `user ${user} (${role}) may not run \`${command}\`: it requires the ${required} role; use ${alternative} instead, or ask an admin`;
}
