// Converts one of Docker's services, and decides how it moves. Pure.

import { invalid } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { type PortConfig, VolumePolicy } from "../../../proto/gen/specs.ts";
import { HOST_DRIVER } from "../../../proto/model/network/driver.ts";
import { keptOpen } from "../../../proto/model/network/firewall.ts";
import { isIngressPort, protocolName } from "../../../proto/model/network/port.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { isGlobal, isJob, replicasOf, withReplicas } from "../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { Fields } from "../../docker/json/fields.ts";
import { serviceWarnings } from "../../docker/json/swarm/read-container.ts";
import { readServiceSpec } from "../../docker/json/swarm/read-service.ts";
import { type DockerService, NOWHERE, PARKED_LABEL, isLive, isRunning, isWanted, stackOf } from "../docker-types.ts";
import type { MovedService } from "../record.ts";
import type { Swarm } from "../survey.ts";
import type { Findings } from "./findings.ts";
import type { Clusters } from "./hosts.ts";
import { withoutLosses } from "./losses.ts";
import { checkPlacement, withConstraints, withOurNodeIds } from "./placement.ts";
import { planStorage } from "./storage.ts";

const SOCKET = /^(\/var)?\/run\/docker\.sock$/;

/** Throws InvalidArgument if tsswarm cannot express the service. */
export function planService({ cluster, swarm }: Clusters, service: DockerService, findings: Findings): MovedService {
  const { Name: name, Labels = {} } = service.Spec;
  const note = (text: string): void =>
    void findings.differences.add(asWarning("migrate-difference", `${name}: ${text}`));
  if (PARKED_LABEL in Labels)
    throw invalid(`a migration without a record has stopped it: "docker service rollback ${name}" starts it again`);
  const json = Fields.of(service.Spec);
  serviceWarnings(json).forEach(note);
  const converted = withoutLosses(withOurNames(readServiceSpec(json), { service, swarm }), swarm, findings);
  if (!(STACK_LABEL in Labels)) note("it becomes a stack of the same name");
  const tasks = swarm.tasks.filter(({ ServiceID }) => ServiceID === service.ID);
  const isIdle = !tasks.some((task) => isLive(task) || isWanted(task));
  const wanted = replicasOf(converted) ?? tasks.filter(isWanted).length;
  const running = tasks.filter(isRunning).length;
  if (isJob(converted) && !isIdle) findings.obstacles.add(`${name}: the job is still running: wait until it has ended`);
  else if (!isIdle && (running !== wanted || running !== tasks.filter(isWanted).length))
    findings.obstacles.add(`${name}: Docker runs ${running} of its ${wanted} tasks: repair it, or scale it down`);
  else if (tasks.some((task) => isLive(task) && !isWanted(task)))
    findings.obstacles.add(`${name}: Docker has yet to stop one of its tasks: see "docker service ps ${name}"`);
  const hasEnded = isIdle && (isJob(converted) || wanted > 0 || (isGlobal(converted) && tasks.length > 0));
  if (hasEnded)
    note(`it has already run, and does not run again until you ${isJob(converted) ? "update" : "start"} it`);
  const { hasData, ...storage } = planStorage(swarm, { service, spec: withOurNodeIds(converted, swarm) }, findings);
  checkPlacement(swarm, { before: converted, after: storage.spec, tasks, hasData }, findings);
  if (bindsDockerSocket(converted)) note("it gets tsswarm's API on Docker's socket, and sees only the moved stacks");
  // Under the other policy, a task could start on a node that lacks its data.
  const waits = storage.volumes.length > 0 && cluster.volumePolicy !== "wait";
  const spec = waits ? { ...storage.spec, onVolumeUnavailable: VolumePolicy.WAIT } : storage.spec;
  return {
    ...storage,
    name,
    stack: stackOf(service),
    dockerId: service.ID,
    dockerSpec: service.Spec,
    spec: hasEnded && !isJob(converted) ? withoutTasks(spec) : spec,
    // A program on the host's network binds its ports itself.
    stopsFirst: hasData || converted.task.networks.some(({ target }) => target === HOST_DRIVER),
    isIdle,
  };
}

export function bindsDockerSocket({ task }: NormalizedServiceSpec): boolean {
  return task.container.mounts.some(({ source }) => SOCKET.test(source));
}

/** Replaces Docker's IDs with names, and the ports that Docker chose with their numbers. */
function withOurNames(
  spec: NormalizedServiceSpec,
  { service, swarm }: { readonly service: DockerService; readonly swarm: Swarm },
): NormalizedServiceSpec {
  const { container, networks } = spec.task;
  const stack = { [STACK_LABEL]: stackOf(service) };
  const unused = [...(service.Endpoint?.Ports ?? [])].filter(
    ({ PublishedPort }) => !spec.endpoint.ports.some(({ publishedPort }) => publishedPort === PublishedPort),
  );
  const chosen = (port: PortConfig): PortConfig => {
    if (port.publishedPort !== 0 || !isIngressPort(port)) return port;
    const at = unused.findIndex(
      (each) => each.TargetPort === port.targetPort && each.Protocol === protocolName(port.protocol),
    );
    return at < 0 ? port : { ...port, publishedPort: unused.splice(at, 1)[0]?.PublishedPort ?? 0 };
  };
  return normalizeServiceSpec({
    ...spec,
    labels: { ...spec.labels, ...stack },
    endpoint: { ...spec.endpoint, ports: keptOpen(spec.endpoint.ports.map(chosen)) },
    task: {
      ...spec.task,
      container: {
        ...container,
        labels: { ...container.labels, ...stack },
        secrets: container.secrets.map((each) => ({ ...each, id: "" })),
        configs: container.configs.map((each) => ({ ...each, id: "" })),
      },
      networks: networks.map((each) => {
        const network = swarm.networks.find(({ Id }) => Id === each.target);
        if (network === undefined) throw invalid(`Docker does not list its network ${each.target}`);
        return { ...each, target: network.Name };
      }),
    },
  });
}

function withoutTasks(spec: NormalizedServiceSpec): NormalizedServiceSpec {
  if (!isGlobal(spec)) return { ...spec, mode: withReplicas(spec.mode, 0) };
  return withConstraints(spec, [...spec.task.placement.constraints, NOWHERE]);
}
