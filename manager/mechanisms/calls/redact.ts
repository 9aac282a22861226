// Redacts stored objects before they leave the managers, by emptying the fields that their kind declares secret.

import { UserRole } from "../../../proto/gen/users.ts";
import { isClusterCredential } from "../../../proto/model/image/registry-credentials.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { KINDS, KIND_NAMES, type Kind, type Objects } from "../../persistence/store/kinds.ts";

interface Secret {
  readonly steps: readonly string[];
  readonly toOperators: boolean;
}

const SECRETS: ReadonlyMap<Kind, readonly Secret[]> = new Map(
  KIND_NAMES.map((kind) => [
    kind,
    Object.entries(KINDS[kind].secrets).map(([path, rule]) => ({
      steps: path.split("."),
      toOperators: rule === "shown to operators",
    })),
  ]),
);

/** Returns the object as the caller may see it. Every API response with a kind that has secrets must use this. */
export function redactFor<K extends Kind>(
  { caller, user }: Pick<CallContext, "caller" | "user">,
  kind: K,
  object: Objects[K],
): Objects[K] {
  const secrets = SECRETS.get(kind) ?? [];
  if (secrets.length === 0) return object;
  const isOperator =
    caller.kind === "local" ||
    (caller.kind === "node" && caller.role === "manager") ||
    user?.spec.role === UserRole.ADMIN;
  return secrets
    .filter(({ toOperators }) => !(toOperators && isOperator))
    .reduce((shown, { steps }) => emptied(shown, steps) as Objects[K], object);
}

/** Whether the object is omitted from events, history and watches. */
export function isHidden({ kind, object }: Pick<StoreEvent, "kind" | "object">): boolean {
  if (kind === "userCa" || kind === "signIn" || kind === "issuer" || kind === "trashedObject") return true;
  if (kind === "stackVersion" || kind === "stackProject" || kind === "stackEnvironment") return true;
  return kind === "registryCredential" && !isClusterCredential(object as Objects["registryCredential"]);
}

function emptied(value: unknown, [step, ...rest]: readonly string[]): unknown {
  if (step === undefined) return typeof value === "string" ? "" : new Uint8Array(0);
  if (typeof value !== "object" || value === null) return value;
  return { ...value, [step]: emptied((value as Readonly<Record<string, unknown>>)[step], rest) };
}
