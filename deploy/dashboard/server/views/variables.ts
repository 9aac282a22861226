// Serves the names of a stack's variables, and one value on request.

import { systemClock } from "../../../../proto/base/clock.ts";
import { notFound } from "../../../../proto/base/errors.ts";
import { listStackVariables } from "../../../client/operations/variables/change.ts";
import type { VariableStreams, VariableViews } from "../../api/variables.ts";
import { operationClient } from "../actions/client.ts";
import type { StreamHandlers, ViewHandlers } from "../handlers.ts";
import { FOLLOWS_STACK } from "./releases.ts";

export const VARIABLE_VIEWS: ViewHandlers<VariableViews> = {
  stackVariables: {
    ...FOLLOWS_STACK,
    load: async ({ control, signal }, { stack = "" }) => {
      const client = { control: () => Promise.resolve(control), signal, clock: systemClock };
      return (await listStackVariables(client, { name: stack }))?.map(({ name }) => name) ?? null;
    },
  },
};

export const VARIABLE_STREAMS: StreamHandlers<VariableStreams> = {
  async *variableValue(context, { name = "", stack = "" }) {
    const all = await listStackVariables(operationClient(context), { name: stack, showValues: true });
    const value = all?.find((each) => each.name === name)?.value;
    if (value === undefined) throw notFound(`stack ${stack} has no variable ${name}`);
    yield value;
  },
};
