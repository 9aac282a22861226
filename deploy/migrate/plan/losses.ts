// Finds the settings that a service can move only without, and removes those that the managers would reject. Pure.

import { asWarning } from "../../../proto/base/warning.ts";
import { CONTAINER } from "../../../proto/fields/container.ts";
import { unpublishedPorts, unpublishedText, withoutPorts } from "../../../proto/model/network/host-ports.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { healthTestProblem } from "../../../proto/model/task/health-test.ts";
import { isNameless, namelessText } from "../../../proto/model/task/host-entries.ts";
import { logConfigOf } from "../../../proto/model/task/log-driver.ts";
import { logDriverProblem } from "../../../proto/model/task/log-warnings.ts";
import { clusterAttachments } from "../../../proto/model/task/networks.ts";
import { Fields } from "../../docker/json/fields.ts";
import type { Swarm } from "../survey.ts";
import type { Findings } from "./findings.ts";

/** The spec must refer to networks by name. The move does not begin unless `--ignore` names each loss. */
export function withoutLosses(spec: NormalizedServiceSpec, swarm: Swarm, findings: Findings): NormalizedServiceSpec {
  const lose = (setting: string, text: string): void => {
    findings.losses.add(setting);
    findings.differences.add(asWarning("migrate-difference", `${spec.name}: ${text}, add --ignore ${setting}`));
  };
  const { container } = spec.task;
  if (logDriverProblem(logConfigOf(container)) !== undefined) lose("logging", "to move it without its log driver");
  const problem = healthTestProblem(container.healthcheck?.test);
  if (problem !== undefined) lose("healthcheck", `${problem}; to move it without`);
  for (const entry of container.hosts.filter(isNameless))
    lose("extra_hosts", `${namelessText(entry)}; to move it without`);
  const networks = clusterAttachments(spec.task)
    .flatMap(({ target }) => swarm.networks.filter(({ Name }) => Name === target))
    .map((network) => Fields.of(network))
    .map((json) => ({ driver: json.string("Driver"), internal: json.boolean("Internal") }));
  const unpublished = unpublishedPorts(spec, networks);
  if (unpublished.ports.length > 0) lose("ports", `${unpublishedText(unpublished)}; to move it without`);
  return CONTAINER.set(withoutPorts(spec, unpublished.ports), {
    hosts: container.hosts.filter((entry) => !isNameless(entry)),
    // Docker ran no check, so the image's must not run either.
    ...(problem !== undefined && { healthcheck: { ...container.healthcheck, test: ["NONE"] } }),
  });
}
