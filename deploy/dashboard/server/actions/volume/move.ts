// Moves a volume and its tasks to another node.

import { preconditionError } from "../../../../../proto/base/errors.ts";
import { sum } from "../../../../../proto/base/arrays.ts";
import { printDecimalBytes } from "../../../../../proto/base/units.ts";
import { moveReporter } from "../../../../client/operations/volume/move-text.ts";
import { moveVolume } from "../../../../client/operations/volume/move.ts";
import { text } from "../fields.ts";
import { readNode } from "../target.ts";
import { type VolumeHandler, flags, parseVolume } from "./common.ts";

export const VOLUME_MOVE: VolumeHandler<"volume-move"> = {
  writes: ["moveVolume"],
  parse: (fields) => ({ kind: "volume-move", ...parseVolume(fields), from: text(fields["from"], "node") }),
  read: readNode,
  command: ({ from, node, volume }) => ({ words: ["volume", "move", ...flags({ from })], target: [volume, node] }),
  plan: async ({ client }, action) => {
    const { volumes = [] } = (await moveVolume(client, { ...action, plan: true }, () => undefined)).plan ?? {};
    if (volumes.length === 0) throw preconditionError(`volume ${action.volume} is already on ${action.node}`);
    const sizes = volumes.flatMap(({ sizeBytes }) => sizeBytes ?? []);
    return {
      note: "The data is copied while the tasks run. They stop only to copy the last changes, and nothing is lost.",
      changes: [
        ...volumes.map(
          ({ name, sourceHostname, targetHostname }) => `~ volume ${name}: ${sourceHostname} → ${targetHostname}`,
        ),
        ...new Set(
          volumes.flatMap(({ services }) =>
            services.map((name) => `~ service ${name}: stop, and start on ${action.node}`),
          ),
        ),
      ],
      summary: sizes.length < volumes.length ? "" : `Size: ${printDecimalBytes(sum(sizes))}`,
    };
  },
  run: async ({ client, status }, action) => {
    const show = moveReporter(status);
    await moveVolume(client, action, (event) => {
      if (event.kind === "moves") show(event.moves, client.now());
    });
    return { kind: "done" };
  },
};
