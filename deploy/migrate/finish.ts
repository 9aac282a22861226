// Lists what is left of Docker's, with the commands that remove it. It changes nothing.

import { shellWord } from "../../proto/base/shell.ts";
import type { FileKindName } from "../../proto/model/secrets/files.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import type { OperationClient } from "../client/operation.ts";
import { HOLD_LABEL, SERVICE_ID_LABEL, stackOf } from "./docker-types.ts";
import { findHosts } from "./hosts.ts";
import { isSettled, section, stateText } from "./plan/text.ts";
import { type Migration, readRecords, recordName } from "./record.ts";
import { type Swarm, readCluster, readSwarm } from "./survey.ts";

export async function finishText(client: OperationClient): Promise<string> {
  const hosts = await findHosts(client);
  const migrations = await readRecords(client);
  const unreached = hosts.flatMap(({ daemon, name, problem }) => (daemon === undefined ? `${name}: ${problem}` : []));
  const parts = [section("Not checked", unreached)];
  if (!hosts.some(({ docker }) => docker !== undefined)) {
    const records = command("tsswarm config rm", migrations.map(recordName));
    return ["No node runs a dockerd that is in a swarm.\n", ...parts, section("Remove the records", records)].join("");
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
        ...command(
          "docker rm --force --volumes",
          containers.flatMap(({ Labels, Names }) =>
            Labels?.[HOLD_LABEL] === record ? (Names[0]?.slice(1) ?? []) : [],
          ),
        ),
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

function command(words: string, names: readonly string[]): readonly string[] {
  return names.length === 0 ? [] : [`${words} ${names.map(shellWord).join(" ")}`];
}
