// What an admin still has to set up in a new cluster.

import type { VNode } from "preact";
import type { Setup } from "../../../api/overview.ts";
import { useView } from "../../connection/calls.ts";
import { Link } from "../../router.tsx";
import { Card } from "../../ui/layout.tsx";
import { Badge } from "../../ui/status.tsx";

const STEPS: readonly (readonly [step: keyof Setup, title: string, text: string, commands?: string])[] = [
  [
    "node",
    "Add a node",
    "Install tsswarm on another server. Run this on a manager, then run the command that it prints on the new server.",
    "tsswarm swarm join-token worker",
  ],
  ["service", "Deploy an example", "Start from a small stack file. You see the plan before anything changes."],
  [
    "certificates",
    "Set up certificates",
    "Routes then get HTTPS certificates from Let's Encrypt. This command accepts its terms of service.",
    "tsswarm swarm update --acme-email EMAIL --acme-agree-tos",
  ],
  [
    "backups",
    "Set up backups",
    "Create an S3 bucket and put its secret key in s3.secret. Keep that key and the passphrase outside the cluster.",
    `test -e passphrase.txt || openssl rand -base64 32 > passphrase.txt
tsswarm volume destination add offsite s3://BUCKET --endpoint URL --access-key-id KEY --secret-access-key-file s3.secret --passphrase-file passphrase.txt
tsswarm system backup --schedule @daily --keep-daily 7
tsswarm volume backup VOLUME --schedule @daily --keep-daily 7`,
  ],
  [
    "alerts",
    "Set up alerts",
    "Put a webhook's URL in url.txt, to get a message when a node, service or backup fails.",
    "tsswarm swarm update --webhook - < url.txt\ntsswarm swarm webhook test",
  ],
];

export function NextSteps({ onHide }: { readonly onHide: () => void }): VNode | null {
  const setup = useView("setup", {}).value;
  if (!setup || Object.values(setup).every(Boolean)) return null;
  const hide = (
    <button type="button" class="small" onClick={onHide}>
      Hide
    </button>
  );
  return (
    <Card title="Next steps" actions={hide} isFlush>
      {STEPS.map(([step, title, text, commands]) => (
        <details key={step} class="overview-step" name="step">
          <summary>
            {title} {setup[step] && <Badge tone="ok" label="Done" />}
          </summary>
          <div class="rows">
            <p>{text}</p>
            {commands === undefined ? (
              <Link to="/deploy?example=1">Open the example</Link>
            ) : (
              commands.split("\n").map((line) => <pre key={line}>{line}</pre>)
            )}
          </div>
        </details>
      ))}
    </Card>
  );
}
