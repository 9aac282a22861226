// The WhatIf call of the cluster API.

import { invalid } from "../../../proto/base/errors.ts";
import type { WhatIfRequest, WhatIfResponse } from "../../../proto/gen/whatif.ts";
import { type WhatIfDeps, predict, predictEach } from "./predict.ts";
import { selectNodes } from "./select.ts";

const SELECTORS_MAX = 100;
const LENGTH_MAX = 1_000;

export async function handleWhatIf(
  deps: WhatIfDeps,
  { down, each }: WhatIfRequest,
  signal: AbortSignal,
): Promise<WhatIfResponse> {
  if (each ? down.length > 0 : down.length === 0) throw invalid("specify either --down or --each");
  if (down.length > SELECTORS_MAX || down.some(({ length }) => length === 0 || length > LENGTH_MAX))
    throw invalid(`--down takes up to ${SELECTORS_MAX} nodes or constraints of 1 to ${LENGTH_MAX} characters`);
  if (each) return { scenarios: await predictEach(deps, signal) };
  const nodeIds = new Set(down.flatMap((text) => selectNodes(deps.view, text)));
  return { scenarios: [{ ...(await predict(deps, [...nodeIds], signal)), name: down.join(", ") }] };
}
