// Plans the move of Docker's stacks. It changes nothing.

import { invalid } from "../../../proto/base/errors.ts";
import { CopyDockerVolumeRequest_Step as Step } from "../../../proto/gen/migrate.ts";
import type { NetworkSpec } from "../../../proto/gen/specs.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import type { OperationClient } from "../../client/operation.ts";
import { stackOf } from "../docker-types.ts";
import { all, findHosts } from "../hosts.ts";
import { type Migration, type MovedService, type VolumeCopy, readRecords } from "../record.ts";
import { readCluster, readSwarm } from "../survey.ts";
import { type TraefikRoutes, traefikRoutes } from "../traefik/routes.ts";
import { copyStep } from "../copy-step.ts";
import { copiesOf, volumeNames } from "./copies.ts";
import { Findings } from "./findings.ts";
import { type Group, groupsOf } from "./groups.ts";
import { type Clusters, checkHosts } from "./hosts.ts";
import { planObjects } from "./objects.ts";
import { planService } from "./service.ts";

export interface GroupPlan extends Omit<Group, "services"> {
  readonly services: readonly MovedService[];
  /** Those that tsswarm lacks. */
  readonly networks: readonly NetworkSpec[];
  readonly copies: readonly (VolumeCopy & { readonly sizeBytes: number; readonly entries: number })[];
  readonly findings: Findings;
}

export interface Plan {
  readonly clusters: Clusters;
  readonly migrations: readonly Migration[];
  readonly groups: readonly GroupPlan[];
  readonly routes: readonly TraefikRoutes[];
}

export async function planMigration(client: OperationClient): Promise<Plan> {
  const hosts = await findHosts(client);
  const clusters = { hosts, swarm: await readSwarm(client, hosts), cluster: await readCluster(client) };
  const migrations = await readRecords(client);
  const groups = [];
  for (const group of unmovedGroups(clusters, migrations)) groups.push(await planGroup(client, clusters, group));
  const labeled = clusters.swarm.services.map(({ Spec }) => ({ name: Spec.Name, labels: Spec.Labels ?? {} }));
  return { clusters, migrations, groups, routes: traefikRoutes(labeled) };
}

export function unmovedGroups({ swarm }: Clusters, migrations: readonly Migration[]): readonly Group[] {
  const moved = migrations.flatMap(({ stacks }) => stacks);
  const services = swarm.services.filter((service) => !moved.includes(stackOf(service)));
  return groupsOf(services, swarm.networks);
}

export async function planGroup(client: OperationClient, clusters: Clusters, group: Group): Promise<GroupPlan> {
  const { cluster, swarm } = clusters;
  const findings = new Findings();
  const services: MovedService[] = [];
  for (const service of group.services) {
    const { Name } = service.Spec;
    if (cluster.services.some(({ spec }) => spec.name === Name))
      findings.obstacles.add(`${Name}: tsswarm already has a service of that name: remove it`);
    else services.push(...(await findings.attempt(Name, () => [planService(clusters, service, findings)])));
  }
  for (const stack of group.stacks)
    if (cluster.services.some(({ spec }) => spec.labels[STACK_LABEL] === stack))
      findings.obstacles.add(`stack ${stack}: tsswarm already has a stack of that name: remove it`);
  const copies: GroupPlan["copies"][number][] = [];
  for (const name of volumeNames(services))
    copies.push(...(await findings.attempt(`volume ${name}`, () => measure(client, { clusters, services }, name))));
  await checkHosts(client, { clusters, services }, findings);
  const networks = await planObjects(client, { cluster, swarm, services }, findings);
  return { stacks: group.stacks, shared: group.shared, services, networks, copies, findings };
}

function measure(
  client: OperationClient,
  {
    clusters: { cluster, swarm },
    services,
  }: { readonly clusters: Clusters; readonly services: readonly MovedService[] },
  name: string,
): Promise<GroupPlan["copies"]> {
  const existing = cluster.volumes.filter((copy) => copy.name === name).map(({ hostname }) => hostname);
  if (existing.length > 0)
    throw invalid(
      `tsswarm already has one on ${existing.join(", ")}: remove it there with "tsswarm volume rm --local"`,
    );
  return all(copiesOf(swarm, services, name), async (copy) => {
    const { entries, sizeBytes } = await copyStep(client, swarm.hosts, { ...copy, step: Step.MEASURE });
    return { ...copy, entries, sizeBytes };
  });
}
