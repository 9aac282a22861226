// Rejects settings that Docker accepts and then does not apply, although the service relies on them. A service that
// already has one can still be updated.

import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { type UnpublishedPorts, unpublishedPorts, unpublishedText } from "../../../proto/model/network/host-ports.ts";
import { healthTestProblem } from "../../../proto/model/task/health-test.ts";
import { isNameless, namelessText } from "../../../proto/model/task/host-entries.ts";
import { clusterAttachments } from "../../../proto/model/task/networks.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { fieldError } from "./fields.ts";

export function checkInertSettings(
  view: ReadTx,
  spec: NormalizedServiceSpec,
  before: NormalizedServiceSpec | undefined,
): void {
  const { task } = spec;
  // A one-off command copies the settings of its service.
  if (task.oneOff !== undefined) return;
  const earlier = before?.task.container;
  const test = task.container.healthcheck?.test;
  const problem = equalValues(test, earlier?.healthcheck?.test) ? undefined : healthTestProblem(test);
  if (problem !== undefined) throw fieldError("task.container.healthcheck.test", problem);
  const nameless = task.container.hosts.find((line) => isNameless(line) && earlier?.hosts.includes(line) !== true);
  if (nameless !== undefined) throw fieldError("task.container.hosts", namelessText(nameless));
  const unpublished = inertPorts(view, spec, before);
  if (unpublished.ports.length > 0) throw fieldError("endpoint.ports", unpublishedText(unpublished));
}

/** Leaves out the ports that were unpublished `before` too. The specs must refer to networks by ID. */
export function inertPorts(
  view: ReadTx,
  spec: NormalizedServiceSpec,
  before?: NormalizedServiceSpec,
): UnpublishedPorts {
  const networks = clusterAttachments(spec.task).flatMap(({ target }) => view.networks.get(target)?.spec ?? []);
  const { ports, reason } = unpublishedPorts(spec, networks);
  const earlier = before === undefined || ports.length === 0 ? [] : inertPorts(view, before).ports;
  return { ports: ports.filter((port) => !earlier.some((each) => equalValues(each, port))), reason };
}
