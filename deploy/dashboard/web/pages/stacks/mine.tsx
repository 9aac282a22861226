// The filter for the stacks that the user may deploy.

import type { VNode } from "preact";
import { useOwnsStack } from "../../permissions.ts";
import { useQuery } from "../../router.tsx";
import { Filter } from "../../ui/filters.tsx";

const OPTIONS = [
  ["", "Everyone's"],
  ["1", "My stacks"],
] as const;

/** Only deployers have stacks of their own. Other users get no filter, and see everything. */
export function useMine(): { readonly filter?: VNode; readonly includes: (stack: string) => boolean } {
  const [owns, [mine]] = [useOwnsStack(), useQuery("mine")];
  if (owns === undefined) return { includes: () => true };
  return {
    filter: <Filter name="mine" label="Owner" options={OPTIONS} />,
    includes: (stack) => mine === "" || (stack !== "" && owns(stack)),
  };
}
