// The fields that `diff` compares for each kind of object: user settings, plus a node's state and version.

import { equalValues } from "../../../proto/base/equal.ts";
import type { Meta } from "../../../proto/gen/objects.ts";
import { NodeRole, NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type { NormalizedFile, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { fieldDifferences, specDifferences } from "../../../proto/model/service/spec-diff.ts";
import { ROLE_NAMES } from "../../../proto/model/users/user.ts";
import { isHidden } from "../../mechanisms/calls/redact.ts";
import { enumValueName } from "../../features/events/attributes.ts";
import type { Kind, Objects } from "../../persistence/store/kinds.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export interface DiffSubject {
  /** The type name used in events. */
  readonly type: string;
  readonly name: string;
  readonly fields: object;
}

const ROWS: { readonly [K in Kind]?: (object: Objects[K]) => DiffSubject | undefined } = {
  cluster: ({ spec }) => ({ type: "cluster", name: spec.name, fields: spec }),
  node: (node) => ({
    type: "node",
    name: nodeName(node),
    fields: {
      ...node.spec,
      role: enumValueName(NodeRole, node.spec.role),
      availability: enumValueName(NodeSpec_Availability, node.spec.availability),
      // "unknown" counts as up, because every node is briefly unknown after an election.
      state: isDown(node) ? "down" : "up",
      addr: node.status.addr,
      engineVersion: node.description.engineVersion,
    },
  }),
  network: ({ spec }) => ({ type: "network", name: spec.name, fields: spec }),
  secret: (file) => ofFile("secret", file),
  config: (file) => ofFile("config", file),
  registryCredential: ({ meta, spec }) => ({
    type: "login",
    name: spec.registry,
    fields: { username: spec.username, ...setAt(meta) },
  }),
  redisSetting: ({ address, meta, retentionMs }) => ({
    type: "redis",
    name: address,
    fields: { address, retentionMs, ...setAt(meta) },
  }),
  webhook: ({ events, origin }) => ({ type: "webhook", name: origin, fields: { events } }),
  ssoProvider: ({ spec }) => ({ type: "sso", name: spec.issuer, fields: spec }),
  user: ({ credentials: [newest], spec, suspended }) => ({
    type: "user",
    name: spec.name,
    fields: {
      ...spec,
      role: ROLE_NAMES[spec.role],
      suspended,
      credential: newest?.keyHash.slice(0, 12),
      expiresAt: newest && new Date(newest.expiresAtMs).toISOString(),
    },
  }),
  service: ({ pendingDelete, spec }) =>
    pendingDelete ? undefined : { type: "service", name: spec.name, fields: spec },
};

/** History does not store passwords, so this timestamp is the only sign of a new one. */
function setAt({ updatedAtMs }: Meta): object {
  return { setAt: new Date(updatedAtMs).toISOString() };
}

function ofFile(type: string, { current, spec }: NormalizedFile): DiffSubject {
  return { type, name: spec.name, fields: { ...spec, version: current } };
}

/** In display order. */
export const COMPARED_KINDS = Object.keys(ROWS) as readonly Kind[];

/** Returns undefined if the object is not visible to users. */
export function diffSubject<K extends Kind>(kind: K, object: Objects[K] | undefined): DiffSubject | undefined {
  return object === undefined || isHidden({ kind, object }) ? undefined : ROWS[kind]?.(object);
}

/** The field that a line of `changedLines` is about, without its values. */
export function pathOf(line: string): string {
  return line.slice("~ ".length, line.indexOf(": "));
}

/** Returns one line per changed field. Network names are looked up in `views`. */
export function changedLines(
  { before, after }: { readonly before: DiffSubject | undefined; readonly after: DiffSubject | undefined },
  views: readonly ReadTx[],
): readonly string[] {
  if (after === undefined || equalValues(before?.fields, after.fields)) return [];
  if (after.type !== "service") return fieldDifferences(before?.fields, after.fields);
  const nameOf = (id: string): string => views.flatMap((view) => view.networks.get(id) ?? [])[0]?.spec.name ?? id;
  const named = ({ fields }: DiffSubject): NormalizedServiceSpec => {
    const spec = fields as NormalizedServiceSpec;
    const networks = spec.task.networks.map((attachment) => ({ ...attachment, target: nameOf(attachment.target) }));
    return { ...spec, task: { ...spec.task, networks } };
  };
  return specDifferences(before && named(before), named(after));
}
