// Lets a deployer type the name of a protected stack. Only the leader knows which changes need one, so a run that it
// rejects for that reason is answered with the same plan, which then asks for the name.

import { confirmingStacks } from "../../../client/protected-stacks.ts";
import type { Plan } from "../../api/actions.ts";
import type { Caller } from "./handler.ts";

/** The token of such a plan ends with this and the stack's name. */
const SEPARATOR = " ";

export function askingForStack(plan: Plan, stack: string): Plan {
  const text = [`Stack ${stack} is protected, so this needs its name.`, ...(plan.loss ? [plan.loss.text] : [])];
  return { ...plan, token: plan.token + SEPARATOR + stack, loss: { name: stack, text: text.join(" ") } };
}

/** The form of the plan that a page with this token has shown, if the plan is still the same. */
export function shownPlan(plan: Plan, token: string): Plan {
  const prefix = plan.token + SEPARATOR;
  return token.startsWith(prefix) ? askingForStack(plan, token.slice(prefix.length)) : plan;
}

/** Sends the name that the user has typed for the plan. `onProtected` gets the stack of a call that needs another. */
export function withTypedName(caller: Caller, { loss }: Plan, onProtected: (stack: string) => void): Caller {
  const { client } = caller;
  const confirming = confirmingStacks({
    typedNames: loss === undefined ? [] : [loss.name],
    ask: (stack) => {
      onProtected(stack);
      return Promise.resolve(false);
    },
  });
  return { ...caller, client: { ...client, control: async () => confirming(await client.control()) } };
}
