// Lists what is left of Docker's, with the commands that remove it. It changes nothing.

import { shellWord } from "../../proto/base/shell.ts";
import type { FileKindName } from "../../proto/model/secrets/files.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import type { OperationClient } from "../client/operation.ts";
import { type DockerContainer, HOLD_LABEL, SERVICE_ID_LABEL, stackOf } from "./docker-types.ts";
import { findHosts } from "./hosts.ts";
import { isSettled, section, stateText } from "./plan/text.ts";
import { type Migration, readRecords, recordName } from "./record.ts";
import { type Swarm, readCluster, readSwarm } from "./survey.ts";

export async function finishText(client: OperationClient): Promise<string> {
  const hosts = await findHosts(client);
  const migrations = await readRecords(client);
  const records = migrations.map(recordName);
  const unreached = hosts.flatMap(({ daemon, name, problem }) => (daemon === undefined ? `${name}: ${problem}` : []));
  const parts = [section("Not checked", unreached)];
  if (!hosts.some(({ docker }) => docker !== undefined)) {
    const removal = command("tsswarm config rm", records);
    return ["No node runs a dockerd that is in a swarm.\n", ...parts, section("Remove the records", removal)].join("");
  }
  const swarm = await readSwarm(client, hosts);
  const moved = migrations.flatMap(({ stacks }) => stacks);
  const unmoved = [...new Set(swarm.services.map(stackOf))].filter((stack) => !moved.includes(stack)).sort();
  const standalone = swarm.hosts.flatMap(({ containers, name }) =>
    containers.flatMap(({ Labels, Names }) =>
      (Labels?.[SERVICE_ID_LABEL] ?? Labels?.[HOLD_LABEL]) === undefined ? `${Names[0]?.slice(1)} on ${name}` : [],
    ),
  );
  const copies = migrations.flatMap((each) => each.copies);
  const uncopied = swarm.hosts.flatMap(({ containers, name, node, volumes }) => {
    const held = containers.flatMap(({ Labels, Mounts }) => (Labels?.[HOLD_LABEL] === undefined ? [] : (Mounts ?? [])));
    const known = [
      ...held.map(({ Name }) => Name),
      ...copies.flatMap((copy) => (copy.nodeId === node.id ? copy.name : [])),
    ];
    return volumes.flatMap(({ Name }) => (known.includes(Name) ? [] : `${Name} on ${name}`));
  });
  const { names } = await readCluster(client);
  const lacking = (kind: FileKindName): readonly string[] =>
    swarm[kind].map(({ Spec }) => Spec.Name).filter((name) => !names[kind].has(name));
  // They remain on a host whose dockerd was down when a stack returned.
  const strayHolds = swarm.hosts.flatMap(({ containers, name }) => {
    const removal = removeHolds(containers, (record) => !records.includes(record));
    return removal.length === 0 ? [] : section(`On ${name}, left by a move that was undone`, removal);
  });
  const isOver = unmoved.length + standalone.length === 0 && migrations.every((each) => isSettled(each, swarm));
  const rest = [
    section("Stacks", unmoved),
    section("Containers", standalone),
    section("Volumes", uncopied),
    section("Secrets", lacking("secret")),
    section("Configs", lacking("config")),
    ...parts,
  ].join("");
  return [
    ...migrations.map((each) => migrationText(each, swarm)),
    ...strayHolds,
    ...(rest === "" ? [] : [`Not moved:\n${rest}`]),
    isOver
      ? 'Docker runs nothing. To remove it, run "docker swarm leave --force" on each host, and uninstall it.\n'
      : "Keep Docker until all that you need has moved.\n",
  ].join("\n");
}

function migrationText(migration: Migration, swarm: Swarm): string {
  const { copies, services, stacks } = migration;
  const title = stacks.join(", ");
  if (!isSettled(migration, swarm)) return `${title}: ${stateText(migration, swarm)}\n`;
  const left = swarm.services.filter(({ ID }) => services.some(({ dockerId }) => dockerId === ID));
  const { lone = [], stacked = [] } = Object.groupBy(left, ({ Spec }) =>
    Spec.Labels?.[STACK_LABEL] === undefined ? "lone" : "stacked",
  );
  const record = recordName(migration);
  return [
    `${title}: moved. These commands remove Docker's copy, and with it the way back.\n`,
    section(`On ${swarm.manager.name}, a manager of Docker's`, [
      ...command("docker stack rm", [...new Set(stacked.map(stackOf))].sort()),
      ...command("docker service rm", lone.map(stackOf)),
    ]),
    ...swarm.hosts.map(({ containers, name, node, volumes }) =>
      section(`On ${name}`, [
        ...removeHolds(containers, (other) => other === record),
        ...command(
          "docker volume rm",
          volumes.flatMap(({ Name }) =>
            copies.some((copy) => copy.name === Name && copy.nodeId === node.id) ? Name : [],
          ),
        ),
      ]),
    ),
    section("On a tsswarm manager", command("tsswarm config rm", [record])),
  ].join("");
}

function removeHolds(containers: readonly DockerContainer[], isOf: (record: string) => boolean): readonly string[] {
  const names = containers.flatMap(({ Labels, Names }) => {
    const record = Labels?.[HOLD_LABEL];
    return record !== undefined && isOf(record) ? (Names[0]?.slice(1) ?? []) : [];
  });
  return command("docker rm --force --volumes", names);
}

function command(words: string, names: readonly string[]): readonly string[] {
  return names.length === 0 ? [] : [`${words} ${names.map(shellWord).join(" ")}`];
}
