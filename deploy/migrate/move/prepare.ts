// Gives tsswarm everything but the services and the data while Docker still serves, and removes it after the way back.

import { equalValues } from "../../../proto/base/equal.ts";
import { preconditionError, unlessCode } from "../../../proto/base/errors.ts";
import { systemRandom } from "../../../proto/base/random.ts";
import { newId } from "../../../proto/model/ids.ts";
import { normalizeNode } from "../../../proto/model/objects.ts";
import { FILE_KINDS, FILE_KIND_NAMES, type FileKindName } from "../../../proto/model/secrets/files.ts";
import { retry } from "../../client/follow.ts";
import type { CredentialEnv } from "../../client/operations/registry/credentials.ts";
import { retryOnConflict } from "../../client/retry-conflict.ts";
import { all } from "../hosts.ts";
import type { Clusters } from "../plan/hosts.ts";
import { dryRun, filesOf, isReadable } from "../plan/objects.ts";
import { withDockerLabels } from "../plan/placement.ts";
import type { GroupPlan } from "../plan/plan.ts";
import type { Migration, MovedService } from "../record.ts";
import { hold } from "./helper.ts";
import { carryImage, imagesOf } from "./images.ts";
import { readSecrets } from "./secrets.ts";
import { type Move, say } from "./side.ts";

interface Preparation {
  readonly clusters: Clusters;
  readonly plan: GroupPlan;
  readonly migration: Migration;
}

/** Returns the services with their images pinned. */
export async function prepare(
  move: Move & { readonly credentialEnv: CredentialEnv | undefined },
  { clusters, migration, plan }: Preparation,
): Promise<readonly MovedService[]> {
  const { client } = move;
  const { swarm } = clusters;
  const control = await client.control();
  say(move, "Copying node labels, networks, secrets and configs");
  await all(swarm.hosts, (host) =>
    retryOnConflict(async () => {
      const node = normalizeNode(await control.getNode({ ref: host.node.id }, client));
      const { spec } = withDockerLabels({ ...host, node });
      if (!equalValues(spec, node.spec))
        await control.updateNode({ id: node.id, version: node.meta.version, spec }, client);
    }),
  );
  for (const spec of plan.networks)
    await retry(client, () => control.createNetwork({ spec }, client)).catch(unlessCode("AlreadyExists"));
  for (const kind of FILE_KIND_NAMES) await copyFiles(move, { clusters, services: plan.services }, kind);
  say(move, "Copying images");
  const services: MovedService[] = [];
  const held = new Map<string, Set<string>>();
  for (const service of plan.services) {
    const images = await imagesOf(move, swarm, service);
    for (const { host, id } of images) held.set(host.node.id, (held.get(host.node.id) ?? new Set()).add(id));
    services.push({ ...service, spec: await carryImage(move, service, images) });
  }
  await hold(move, migration, held);
  return services;
}

async function copyFiles(
  move: Move,
  {
    clusters: { cluster, swarm },
    services,
  }: { readonly clusters: Clusters; readonly services: readonly MovedService[] },
  kind: FileKindName,
): Promise<void> {
  const { client } = move;
  const control = await client.control();
  const files = filesOf({ swarm, services }, kind).filter(isReadable);
  const secrets = await readSecrets(move, swarm, kind === "secret" ? files : []);
  for (const { Spec } of files) {
    const data = secrets.get(Spec.Name) ?? Buffer.from(Spec.Data ?? "", "base64");
    const spec = { name: Spec.Name, labels: Spec.Labels ?? {}, templateDriver: Spec.Templating?.Name ?? "" };
    if (!cluster.names[kind].has(spec.name)) {
      await retry(client, () => control.createFile({ kind: FILE_KINDS[kind], spec, data }, client)).catch(
        unlessCode("AlreadyExists"),
      );
      continue;
    }
    // Only the managers can compare it: they let a stack declare another's file if the content is the same.
    const { obstacles } = await dryRun(client, { name: newId(systemRandom), [`${kind}s`]: [{ ...spec, data }] });
    if (obstacles.length > 0)
      throw preconditionError(`tsswarm's ${kind} ${spec.name} differs from Docker's: set or remove it`);
  }
}

/** What other services use by now stays, and so does a file with content that Docker lacks. */
export async function removeCreated({ client }: Move, { created }: Migration): Promise<void> {
  const control = await client.control();
  const remove = (call: () => Promise<unknown>): Promise<unknown> =>
    retry(client, call).catch(unlessCode("NotFound", "FailedPrecondition", "InvalidArgument"));
  for (const ref of created.network) await remove(() => control.removeNetwork({ ref }, client));
  for (const kind of FILE_KIND_NAMES)
    for (const ref of created[kind])
      await remove(async () => {
        const request = { kind: FILE_KINDS[kind], ref };
        const { file } = await control.getFile(request, client);
        if (file?.current === 1 && file.spec?.name === ref) await control.removeFile(request, client);
      });
}
