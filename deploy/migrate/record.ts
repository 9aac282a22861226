// The record of a migration, from which any command can continue or reverse it. It is a config of the tsswarm cluster
// without a stack, so only admins can read or change it. Managers read its stacks, attempt, target and phase.

import { gunzipSync, gzipSync } from "node:zlib";
import { causedBy, preconditionError, unlessCode } from "../../proto/base/errors.ts";
import { sha256Hex } from "../../proto/base/sha256.ts";
import { FileKind } from "../../proto/gen/files.ts";
import { ServiceSpec } from "../../proto/gen/specs.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../proto/model/objects.ts";
import { collectPages } from "../../proto/rpc/pages.ts";
import { retry } from "../client/follow.ts";
import type { OperationClient } from "../client/operation.ts";
import type { DockerService, Labels } from "./docker-types.ts";
import { MIGRATION_LABEL, isMigrationRecord } from "../../proto/model/migration-record.ts";

export type Side = "docker" | "tsswarm";

export interface MovedService {
  readonly name: string;
  readonly stack: string;
  readonly dockerId: string;
  /** As it was found. */
  readonly dockerSpec: DockerService["Spec"];
  /** Its anonymous volumes, which both clusters mount by name from now on. */
  readonly namedVolumes: readonly { readonly name: string; readonly target: string }[];
  /** For tsswarm. */
  readonly spec: NormalizedServiceSpec;
  /** It must not run in both clusters at once. */
  readonly stopsFirst: boolean;
  /** It runs no task in Docker, so Docker's service is never changed. */
  readonly isIdle: boolean;
  /** The volumes that are copied. The slot is 0 unless the name depends on it. */
  readonly volumes: readonly { readonly name: string; readonly slot: number }[];
  /** The nodes with the data of its tasks. They are in the order of the slots if each has its own volume. */
  readonly nodeIds: readonly string[];
  /** It writes to a directory of that node. */
  readonly isBound: boolean;
  /** The user has removed it from tsswarm, so a failed return does not bring it back there. */
  readonly isRemoved?: boolean;
}

export interface VolumeCopy {
  readonly name: string;
  /** tsswarm's ID. */
  readonly nodeId: string;
  readonly labels: Labels;
  /** The user has deleted tsswarm's volume, so only Docker's is left. */
  readonly isDeleted?: boolean;
}

export interface Migration {
  readonly stacks: readonly string[];
  readonly services: readonly MovedService[];
  /** Where the current data is. */
  readonly copies: readonly VolumeCopy[];
  /** The names of what the migration has created in tsswarm, or is about to. */
  readonly created: Readonly<Record<"network" | "secret" | "config", readonly string[]>>;
  /** The nodes that are in both clusters, and so share the ports. */
  readonly nodeIds: readonly string[];
  /** Changes with `target`. */
  readonly attemptId: string;
  readonly target: Side;
  /** The next step: "prepare" tsswarm, "copy" the data, "start" the target, "retire" the other side, or nothing. */
  readonly phase: "prepare" | "copy" | "start" | "retire" | "done";
  /** Invariant: only this side may run the services that stop first, and the other side's volumes are outdated. */
  readonly owner: Side;
  /** The side that gets the connections of the other services. */
  readonly serving: Side;
}

const FORMAT = 1;
const kind = FileKind.CONFIG;

export function recordName({ stacks }: Pick<Migration, "stacks">): string {
  return `tsswarm-migration-${sha256Hex(Buffer.from(stacks.join())).slice(0, 12)}`;
}

export async function readRecords(client: OperationClient): Promise<readonly Migration[]> {
  const control = await client.control();
  const request = { kind, filters: [{ key: "label", values: [MIGRATION_LABEL] }], withData: true };
  const { files } = await retry(client, () => collectPages(control.listFiles(request, { signal: client.signal })));
  return files
    .filter(({ file }) => isMigrationRecord(file?.spec?.labels ?? {}))
    .map(({ data, file }) => decode(data, file?.spec?.name ?? ""));
}

export async function saveRecord(client: OperationClient, migration: Migration): Promise<Migration> {
  const { signal } = client;
  const control = await client.control();
  const name = recordName(migration);
  const services = migration.services.map((service) => ({
    ...service,
    spec: Buffer.from(ServiceSpec.encode(service.spec).finish()).toString("base64"),
  }));
  const data = gzipSync(JSON.stringify({ format: FORMAT, ...migration, services }));
  const spec = { name, labels: { [MIGRATION_LABEL]: migration.stacks[0] ?? "" }, templateDriver: "" };
  await retry(client, async () => {
    const saved = await control.setFile({ kind, ref: name, data }, { signal }).catch(unlessCode("NotFound"));
    if (saved === undefined) await control.createFile({ kind, spec, data }, { signal });
  });
  return migration;
}

export async function removeRecord(client: OperationClient, migration: Migration): Promise<void> {
  const control = await client.control();
  const remove = () => control.removeFile({ kind, ref: recordName(migration) }, { signal: client.signal });
  await retry(client, remove).catch(unlessCode("NotFound"));
}

type Stored = Omit<Migration, "services"> & {
  readonly format: number;
  readonly services: readonly (Omit<MovedService, "spec"> & { readonly spec: string })[];
};

function decode(data: Uint8Array, name: string): Migration {
  let stored: Stored;
  try {
    stored = JSON.parse(gunzipSync(data).toString()) as Stored;
  } catch (error) {
    throw causedBy(
      error,
      "FailedPrecondition",
      `config ${name} has the label ${MIGRATION_LABEL}, but is not a migration's record`,
    );
  }
  if (stored.format !== FORMAT) throw preconditionError(`a newer tsswarm wrote config ${name}: upgrade this CLI`);
  const specOf = (text: string) => normalizeServiceSpec(ServiceSpec.decode(Buffer.from(text, "base64")));
  return { ...stored, services: stored.services.map((service) => ({ ...service, spec: specOf(service.spec) })) };
}
