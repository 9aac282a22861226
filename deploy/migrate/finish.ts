// Lists what is left of Docker's, with the commands that remove it. It changes nothing.

import { shellWord } from "../../proto/base/shell.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import type { OperationClient } from "../client/operation.ts";
import { HOLD_LABEL, SERVICE_ID_LABEL } from "./docker-types.ts";
import { findHosts } from "./hosts.ts";
import { volumeNames } from "./plan/copies.ts";
import { stackOf } from "./plan/groups.ts";
import { filesOf } from "./plan/objects.ts";
import { isSettled, section, stateText } from "./plan/text.ts";
import { type Migration, readRecords, recordName } from "./record.ts";
import { type Swarm, readSwarm } from "./survey.ts";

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
  const unused = swarm.hosts.flatMap(({ name, volumes }) => {
    const copied = volumeNames(migrations.flatMap(({ services }) => services));
    return volumes.flatMap(({ Name }) => (copied.includes(Name) ? [] : `${Name} on ${name}`));
  });
  const isOver = unmoved.length + standalone.length === 0 && migrations.every((each) => isSettled(each, swarm.tasks));
  const rest = [
    section("Stacks", unmoved),
    section("Containers", standalone),
    section("Volumes", unused),
    section("Secrets", unusedFiles(swarm, migrations, "secret")),
    section("Configs", unusedFiles(swarm, migrations, "config")),
    ...parts,
  ].join("");
  return [
    ...migrations.map((each) => migrationText(each, swarm)),
    ...(rest === "" ? [] : [`Only Docker has:\n${rest}`]),
    isOver
      ? 'Docker runs nothing. To remove it, run "docker swarm leave --force" on each host, and uninstall it.\n'
      : "Keep Docker until all that you need has moved.\n",
  ].join("\n");
}

function migrationText(migration: Migration, swarm: Swarm): string {
  const { services, stacks } = migration;
  const title = stacks.join(", ");
  if (!isSettled(migration, swarm.tasks)) return `${title}: ${stateText(migration, swarm.tasks)}\n`;
  const left = swarm.services.filter(({ ID }) => services.some(({ dockerId }) => dockerId === ID));
  const { lone = [], stacked = [] } = Object.groupBy(left, ({ Spec }) =>
    Spec.Labels?.[STACK_LABEL] === undefined ? "lone" : "stacked",
  );
  const names = volumeNames(services);
  const record = recordName(migration);
  return [
    `${title}: moved. These commands remove Docker's copy, and with it the way back.\n`,
    section(`On ${swarm.manager.name}`, [
      ...command("docker stack rm", [...new Set(stacked.map(stackOf))].sort()),
      ...command("docker service rm", lone.map(stackOf)),
    ]),
    ...swarm.hosts.map(({ containers, name, volumes }) =>
      section(`On ${name}`, [
        ...command(
          "docker rm --force --volumes",
          containers.flatMap(({ Labels, Names }) =>
            Labels?.[HOLD_LABEL] === record ? (Names[0]?.slice(1) ?? []) : [],
          ),
        ),
        ...command(
          "docker volume rm",
          volumes.flatMap(({ Name }) => (names.includes(Name) ? Name : [])),
        ),
      ]),
    ),
    section("On a tsswarm manager", command("tsswarm config rm", [record])),
  ].join("");
}

function unusedFiles(swarm: Swarm, migrations: readonly Migration[], kind: "secret" | "config"): readonly string[] {
  const copied = filesOf({ swarm, services: migrations.flatMap(({ services }) => services) }, kind);
  return swarm[kind].filter((file) => !copied.includes(file)).map(({ Spec }) => Spec.Name);
}

function command(words: string, names: readonly string[]): readonly string[] {
  return names.length === 0 ? [] : [`${words} ${names.map(shellWord).join(" ")}`];
}
