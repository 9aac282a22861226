// Removes a service.

import { sitesOf } from "../../../../../proto/model/routes/routes.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { dataMountsOf } from "../../../../../proto/model/volume/storage.ts";
import { removalWarnings } from "../../../../../proto/model/volume/schedule-end.ts";
import { currentService } from "../../../../client/operations/service/change.ts";
import { removeService } from "../../../../client/operations/service/control.ts";
import type { RemoveServiceAction } from "../../../api/actions.ts";
import { text } from "../fields.ts";
import type { ActionHandler } from "../handler.ts";
import { readService } from "../target.ts";
import { allServices } from "./list.ts";

const LOST = "its logs, and the files that its tasks wrote outside volumes and bind mounts";

export const REMOVE_SERVICE: ActionHandler<RemoveServiceAction> = {
  writes: ["removeService"],
  parse: ({ service }) => ({ kind: "remove-service", service: text(service, "service") }),
  read: readService,
  command: ({ service }) => ({ words: ["service", "rm"], target: service }),
  plan: async ({ client, print }, { service: name }) => {
    const { spec } = await currentService(client, name);
    const stack = spec.labels[STACK_LABEL];
    if (stack !== undefined)
      print(`The next deploy of stack ${stack} creates it again, unless you remove it from the stack file.`);
    const sidecars = (await allServices(client)).filter(
      ({ spec: { labels, task } }) => task.networkOf?.service === name && labels[STACK_LABEL] === stack,
    );
    const undo =
      stack === undefined
        ? "Its settings and revisions are deleted too, so this cannot be rolled back."
        : `A rollback of stack ${stack} brings it back. With its last service, a stack goes to the trash, unless it was created with an expiry.`;
    return {
      loss: { name, text: `Removing ${name} deletes ${LOST}. ${undo}` },
      changes: [
        `- service ${name}`,
        ...sitesOf(spec).map((site) => `- route ${site}`),
        ...spec.endpoint.ports.flatMap(({ publishedPort }) =>
          publishedPort === 0 ? [] : `- published port ${publishedPort}`,
        ),
        ...sidecars.map((sidecar) => `~ service ${sidecar.spec.name}: stops, because it shares the network of ${name}`),
        ...dataMountsOf(spec.task.container.mounts).map(({ source }) => `= the data in ${source} stays`),
      ],
      warnings: removalWarnings(spec),
    };
  },
  run: async ({ client, print }, { service: ref }) => {
    await removeService(client, { ref }, ({ message }) => print(message));
    return { kind: "pending", reason: "The service is removed, and its tasks are stopping." };
  },
};
