// Predicts on request what the failure of a node would do.

import type { VNode } from "preact";
import { useDenial } from "../../permissions.ts";
import { DeniedButton } from "../../ui/denied-button.tsx";
import { Card } from "../../ui/layout.tsx";
import { ErrorNotice } from "../../ui/states.tsx";
import { Badge, Notice } from "../../ui/status.tsx";
import { useRequest } from "../resources/request.ts";

export function FailureCard({ id }: { readonly id: string }): VNode {
  const { error, isRunning, run, value } = useRequest("nodeFailure");
  const denial = useDenial("whatIf");
  const button = (
    <button type="button" aria-disabled={isRunning} onClick={() => isRunning || run({ id })}>
      {isRunning ? "Predicting…" : "Predict"}
    </button>
  );
  return (
    <Card
      title="What if this node fails?"
      actions={denial === undefined ? button : <DeniedButton reason={denial}>Predict</DeniedButton>}
    >
      <div class="rows node-failure" aria-live="polite">
        {error !== undefined && <ErrorNotice error={error} />}
        {value === undefined && <p class="muted">Simulates the failure. Nothing is stopped.</p>}
        {value?.impacts.length === 0 && <Notice tone="ok" title="Nothing that works now is affected." />}
        {value?.impacts.map(({ detail, remedy, status, subject }, index) => (
          <div key={index}>
            <Badge {...status} /> <strong>{subject}:</strong> {detail}
            {remedy !== "" && <div class="muted">Remedy: {remedy}</div>}
          </div>
        ))}
        {value !== undefined && value.omitted > 0 && (
          <p class="muted">
            To see {value.omitted} more, run <code>tsswarm whatif --down {id}</code>
          </p>
        )}
      </div>
    </Card>
  );
}
