// The networks, secrets and configs that a group's services use, and the managers' verdict on the whole group.

import { asWarning, reworded } from "../../../proto/base/warning.ts";
import { NetworkSpec } from "../../../proto/gen/specs.ts";
import { type DeployStackResponse, StackSpec } from "../../../proto/gen/stacks.ts";
import { PREDEFINED_NETWORKS } from "../../../proto/model/network/driver.ts";
import type { FileKindName } from "../../../proto/model/secrets/files.ts";
import type { OperationClient } from "../../client/operation.ts";
import { sendStack } from "../../client/operations/stack/send.ts";
import { Fields } from "../../docker/json/fields.ts";
import { VNI_OPTION } from "../../docker/json/network.ts";
import { readNetwork } from "../../docker/json/read-network.ts";
import { type DockerFile, SERVICE_ID_LABEL } from "../docker-types.ts";
import type { MovedService } from "../record.ts";
import type { Cluster, Swarm } from "../survey.ts";
import type { Findings } from "./findings.ts";

interface Subject {
  readonly swarm: Swarm;
  readonly cluster: Cluster;
  readonly services: readonly MovedService[];
}

export function filesOf({ services, swarm }: Omit<Subject, "cluster">, kind: FileKindName): readonly DockerFile[] {
  const used = services.flatMap(({ spec }) => spec.task.container[`${kind}s`].map(({ name }) => name));
  return swarm[kind].filter(({ Spec }) => used.includes(Spec.Name));
}

/** Docker returns neither the source of a template nor what a driver stores. */
export function isReadable({ Spec }: DockerFile): boolean {
  return Spec.Data !== undefined || (Spec.Driver?.Name ?? Spec.Templating?.Name ?? "") === "";
}

/** Returns the networks to create. Each keeps its subnet if it can, because allow-lists may name it. */
export async function planObjects(
  client: OperationClient,
  subject: Subject,
  findings: Findings,
): Promise<NetworkSpec[]> {
  const { cluster, services, swarm } = subject;
  const used = services.flatMap(({ spec }) => spec.task.networks.map(({ target }) => target));
  const networks: NetworkSpec[] = [];
  for (const found of swarm.networks.filter(({ Name }) => used.includes(Name) && !PREDEFINED_NETWORKS.includes(Name))) {
    const title = `network ${found.Name}`;
    const attached = swarm.hosts
      .flatMap(({ containers }) => containers)
      .filter(
        ({ Labels, NetworkSettings }) =>
          !(Labels && SERVICE_ID_LABEL in Labels) && NetworkSettings?.Networks?.[found.Name],
      );
    for (const { Names } of attached)
      findings.differences.add(
        asWarning("migrate-difference", `${title}: container ${Names[0]?.slice(1)} stays in Docker's`),
      );
    if (cluster.names.network.has(found.Name)) {
      findings.differences.add(
        asWarning("migrate-difference", `${title}: tsswarm's existing network of that name is used`),
      );
      continue;
    }
    const [read] = await findings.attempt(title, () => [readNetwork(Fields.of(found)).spec]);
    if (read === undefined) continue;
    const { [VNI_OPTION]: _, ...options } = read.options;
    const spec = NetworkSpec.create({ ...read, options });
    const fits = (await dryRun(client, { name: "migrate", networks: [spec] })).obstacles.length === 0;
    if (!fits) findings.differences.add(asWarning("migrate-difference", `${title}: it gets another subnet`));
    networks.push(fits ? spec : { ...spec, ipam: [] });
  }
  const files = (kind: FileKindName): StackSpec["secrets"] =>
    filesOf(subject, kind)
      .filter(({ Spec }) => !cluster.names[kind].has(Spec.Name))
      .map((file) => {
        const { Name: name } = file.Spec;
        if (!isReadable(file))
          findings.obstacles.add(
            `secret ${name}: Docker does not reveal its source: run "tsswarm secret create ${name}"`,
          );
        return { name, labels: {}, data: Buffer.from("unread"), templateDriver: "" };
      });
  // One stack stands for the group, so that its stacks are also checked against each other.
  const { obstacles, warnings } = await dryRun(client, {
    name: services[0]?.stack ?? "migrate",
    networks,
    secrets: files("secret"),
    configs: files("config"),
    services: services.map(({ spec }) => ({ spec, dependsOn: [], preDeploy: false })),
  });
  for (const { message, subject: what } of obstacles)
    findings.obstacles.add(`${what.replace(/^service /, "")}: ${message}`);
  for (const warning of warnings)
    findings.differences.add(reworded(warning, (message) => message.replace(/^service /, "")));
  return networks;
}

export function dryRun(client: OperationClient, stack: Partial<StackSpec>): Promise<DeployStackResponse> {
  return sendStack(client, { ...StackSpec.create(), ...stack }, { dryRun: true, listObstacles: true }, () => undefined);
}
