// The "Examples" sections of `--help`, keyed by command path without the program name. Data only.

export type Example = readonly [description: string, commandLine: string];

/** A command's aliases share its examples. The key "" is `tsswarm` itself. */
export const EXAMPLES: Readonly<Record<string, readonly Example[]>> = {
  "": [
    ["Create a cluster on this host", "tsswarm swarm init"],
    ["Deploy the Compose project in this directory", "tsswarm up"],
    ["Run a service without a Compose file", "tsswarm service create --name web --replicas 3 -p 8080:80 nginx"],
  ],
  releases: [["Show each release's images", "tsswarm releases --format '{{.Release}} {{.Images}}' shop"]],
  rollback: [
    ["Undo the last release of the project in this directory", "tsswarm rollback"],
    ["Preview the return to release 12", "tsswarm rollback --to 12 --plan shop"],
    ["Undo a bad migration, and lose the writes since", "tsswarm rollback --with-data"],
  ],
  "context create": [
    ["Reach a manager through ssh", "tsswarm context create prod --docker host=ssh://root@192.0.2.10"],
  ],
  "context import": [["Save the output of 'tsswarm user create'", "tsswarm context import prod ci.context"]],
  "context login": [["Sign in with the browser", "tsswarm context login --name prod https://swarm.example.com"]],
  "context export": [["Give docker the same credentials", "tsswarm context export --docker prod"]],
  "swarm init": [
    ["Create a cluster", "tsswarm swarm init"],
    ["Choose the address that other nodes connect to", "tsswarm swarm init --advertise-addr 192.0.2.10"],
  ],
  "migrate stack": [
    ["Move a stack from Docker", "tsswarm migrate stack shop"],
    ["Move two stacks that share a network", "tsswarm migrate stack proxy shop"],
  ],
  "alert ls": [["List the services in a crash loop", "tsswarm alert ls --filter event=crash-loop"]],
  "operation ls": [["See what is being done to a volume", "tsswarm operation ls --filter volume=shop_db"]],
  "operation wait": [
    ["Wait until no operation runs", "tsswarm operation wait"],
    ["Wait for one, and fail unless it succeeds", "tsswarm operation wait move-3f9a1c2e"],
  ],
  "operation cancel": [["Roll back a deploy that is in progress", "tsswarm operation cancel deploy-7b01d4e9"]],
  "trash ls": [["See what can be restored of a stack", "tsswarm trash ls --filter stack=shop"]],
  "trash restore": [
    ['Undo "down -v"', "tsswarm trash restore shop"],
    ["Restore a volume whose name is taken", "tsswarm trash restore shop_data --as shop_old"],
  ],
  "trash purge": [["Free a volume's disk space now", "tsswarm trash purge shop_data"]],
  "service ls": [["Find services with a newer image", "tsswarm service ls --outdated"]],
  "volume destination add": [
    [
      "Store backups in a bucket",
      "tsswarm volume destination add offsite s3://backups/prod --endpoint https://s3.example.com --access-key-id KEY --secret-access-key-file s3.secret --passphrase-file passphrase.txt",
    ],
  ],
  "volume destination check": [
    ["Read and verify all the data", "tsswarm volume destination check offsite --read-data 100"],
    ["Read 5% of it every night", "tsswarm volume destination check offsite --schedule @daily --read-data 5"],
  ],
  "volume backup": [
    ["Back up a volume now", "tsswarm volume backup data"],
    ["Back it up every night, and keep a week", "tsswarm volume backup data --schedule @daily --keep-daily 7"],
  ],
  "volume convert": [["Let a volume keep snapshots", "tsswarm volume convert --size 20G data"]],
  "volume move": [
    ["Show what would move, and its size", "tsswarm volume move --plan data w2"],
    ["Move a volume and its tasks", "tsswarm volume move data w2"],
  ],
  "volume backups": [["Show whether the scheduled backups work", "tsswarm volume backups --schedules"]],
  "volume unfence": [["Resume a frozen database whose standby is off", "tsswarm volume unfence data --force"]],
  "volume snapshots": [["List the times that a volume can go back to", "tsswarm volume snapshots data"]],
  "volume restore": [
    ["Go back ten minutes", "tsswarm volume restore shop_data --at 10m"],
    ["Restore a lost volume from its newest backup", "tsswarm volume restore data"],
    ["Put a running stack back to its newest backups", "tsswarm volume restore --stack shop --overwrite --stop"],
    ["Restore an older backup beside it", "tsswarm volume restore data --backup 4f2a91c0 --as data-old"],
    ["Test the newest backup, while the service runs", "tsswarm volume restore data --test"],
  ],
  "route ca": [["Save the CA that clients must trust", "tsswarm route ca > internal-ca.pem"]],
  "route maintenance on": [["Show the error page during a migration", "tsswarm route maintenance on shop.example.com"]],
  "route retry": [["Order again after fixing the host's DNS record", "tsswarm route retry shop.example.com"]],
  "swarm tunnel-key": [
    ["List the nodes' public keys", "tsswarm swarm tunnel-key"],
    ["Replace every node's key", "tsswarm swarm tunnel-key --rotate"],
  ],
  "swarm ca": [
    ["Replace the root CA with a new one", "tsswarm swarm ca --rotate"],
    ["Replace it with your own", "tsswarm swarm ca --rotate --ca-cert ca.pem --ca-key ca-key.pem"],
  ],
  "swarm join": [
    [
      "Join with a token from 'tsswarm swarm join-token' on a manager",
      "tsswarm swarm join --token SWMTKN-1-... 192.0.2.10:2377",
    ],
  ],
  "swarm unlock-key": [
    ["Print the key that unlocks a restarted manager", "tsswarm swarm unlock-key"],
    ["Replace it", "tsswarm swarm unlock-key --rotate"],
  ],
  "swarm join-token": [
    ["Print the command that adds a worker", "tsswarm swarm join-token worker"],
    ["Replace the manager token", "tsswarm swarm join-token --rotate manager"],
    ["Create a token for one node", "tsswarm swarm join-token worker --expires 1h --uses 1 --label zone=a"],
  ],
  "node add": [
    [
      "Install tsswarm on a host and join it as a worker",
      "tsswarm node add root@10.0.0.2 --package tsswarm_0.4.0_amd64.deb",
    ],
    [
      "Add a manager that already has tsswarm",
      "tsswarm node add ssh://admin@10.0.0.3:2222 --role manager --label zone=b",
    ],
  ],
  "node ls": [
    ["List all nodes", "tsswarm node ls"],
    ["List only managers", "tsswarm node ls --filter role=manager"],
  ],
  "node reboot": [
    ["See which nodes need a reboot, and what would be down", "tsswarm node reboot --all --plan"],
    ["Reboot them one at a time", "tsswarm node reboot --all"],
  ],
  "node drain": [
    ["Preview a drain", "tsswarm node drain --plan w1"],
    ["Drain a node and wait until its tasks run elsewhere", "tsswarm node drain --wait w1"],
    ["Take databases along with their volumes", "tsswarm node drain --move-volumes --wait w1"],
  ],
  "node update": [
    ["Add a label for placement constraints", "tsswarm node update --label-add zone=a w1"],
    ["Return a drained node to service", "tsswarm node update --availability active w1"],
  ],
  "sso set": [
    [
      "Sign in with Google accounts",
      "tsswarm sso set --issuer https://accounts.google.com --client-id ID --client-secret-file secret.txt",
    ],
  ],
  "user create": [
    ["Let CI deploy one stack", "tsswarm user create --role deployer --stack shop --allow port=443 ci > ci.context"],
    ["Let a group use single sign-on", "tsswarm user create --role viewer --sso group=support support"],
    [
      "Add a viewer who connects to a public address",
      "tsswarm user create --role viewer --endpoint swarm.example.com alice > alice.context",
    ],
  ],
  "user inspect": [["Show your own role and grants", "tsswarm user inspect self"]],
  "user update": [
    ["Grant access to a shared network", "tsswarm user update --allow-add network=proxy ci"],
    ["Confirm a user after a restore", "tsswarm user update --resume ci"],
  ],
  "user rotate": [
    ["Replace a credential at once", "tsswarm user rotate ci > ci.context"],
    ["Keep the old one valid for a day", "tsswarm user rotate --grace 1d ci > ci.context"],
  ],
  "service run": [
    ["Run a job now, and exit with its result", "tsswarm service run nightly"],
    ["Open a console", "tsswarm service run -it web rails console"],
    ["Dump a table as it was an hour ago", "tsswarm service run --at 1h db pg_dump -t orders > orders.sql"],
    ["Inspect the data of a stopped service", "tsswarm service run --with-volumes db ls /var/lib/postgresql"],
  ],
  "service create": [
    [
      "Run three replicas and publish port 80 as 8080",
      "tsswarm service create --name web --replicas 3 -p 8080:80 nginx",
    ],
    ["Serve a host name from port 80", "tsswarm service create --name shop --route shop.example.com:80 nginx"],
    ["Store data in a named volume", "tsswarm service create --name cache --mount source=data,target=/data redis"],
    ["Run one task on every node", "tsswarm service create --name proxy --mode global nginx"],
    ["Run a job every day", "tsswarm service create --name report --mode replicated-job --schedule @daily report:1"],
  ],
  "service update": [
    ["Roll out a new image", "tsswarm service update --image app:2 web"],
    ["Preview the update", "tsswarm service update --plan --image app:2 web"],
    ["Update one task, and the rest after 'service promote'", "tsswarm service update --canary 1 --image app:2 web"],
    [
      "Try it on 5% of requests, then promote or roll back",
      "tsswarm service update --canary-traffic 5% --image app:2 web",
    ],
  ],
  "service scale": [["Scale two services", "tsswarm service scale web=5 worker=2"]],
  "service logs": [
    ["Follow the logs of all tasks", "tsswarm service logs --follow web"],
    ["Show one slot's logs from the last hour", "tsswarm service logs --since 1h web.2"],
  ],
  "service ps": [
    ["List a service's tasks, including ended ones", "tsswarm service ps web"],
    ["List only the tasks that should be running", "tsswarm service ps --filter desired-state=running web"],
    ["List the tasks as they were two hours ago", "tsswarm service ps --at 2h web"],
  ],
  "service rollback": [
    ["Undo the last update", "tsswarm service rollback web"],
    ["Return to a revision from 'service history'", "tsswarm service rollback --to 3 web"],
  ],
  status: [
    ["Check the project in this directory, or else the cluster", "tsswarm status"],
    [
      "In a script: exits with 2 if anything needs attention, and with 1 if it cannot tell",
      "tsswarm status --all --format json",
    ],
  ],
  "env set": [
    ["Change a setting of this directory's stack", "tsswarm env set SMTP_HOST=mail.example.com"],
    ["Keep a password out of the shell's history", "tsswarm env set -p production DB_PASSWORD < password.txt"],
  ],
  "env import": [["Move production's settings into the cluster", "tsswarm env import -p production production.env"]],
  up: [
    ["Deploy the project in this directory", "tsswarm up"],
    ["Preview the changes", "tsswarm up --plan"],
    ["Deploy a pull request for three days", "tsswarm up -p pr-123 --expires 3d"],
    ["Deploy a second instance with its own settings", "tsswarm up -p staging --env-file staging.env"],
  ],
  "stack config": [["Print the file that a stack was deployed from", "tsswarm stack config --deployed shop"]],
  "stack deploy": [
    ["Create or update a stack", "tsswarm stack deploy -c compose.yml shop"],
    ["Preview the changes", "tsswarm stack deploy --plan -c compose.yml shop"],
    ["Build the stack's images first", "tsswarm stack deploy --build -c compose.yml shop"],
  ],
  "secret create": [
    ["Create a secret from a file", "tsswarm secret create tls-key server.key"],
    ["Create a secret from STDIN", "openssl rand -hex 16 | tsswarm secret create db-password -"],
  ],
  "secret set": [["Rotate a secret and update its services", "tsswarm secret set tls-key new.key"]],
  "config create": [["Create a config from a file", "tsswarm config create site nginx.conf"]],
  "network create": [
    ["Create an overlay network for services", "tsswarm network create backend"],
    ["Let standalone containers attach too", "tsswarm network create --attachable backend"],
    ["Encrypt its traffic between nodes", "tsswarm network create --opt encrypted backend"],
    ["Create a network without external access", "tsswarm network create --internal --subnet 10.20.0.0/24 db"],
  ],
  "system df": [["See which node is running out of space", "tsswarm system df --cluster"]],
  "system prune": [["Free space on every node", "tsswarm system prune --cluster"]],
  "system backup": [
    ["Back up now, to the destination of 'volume destination add'", "tsswarm system backup"],
    ["Back up every night, and keep a week", "tsswarm system backup --schedule @daily --keep-daily 7"],
  ],
  "system upgrade": [
    ["Upgrade every node", "tsswarm system upgrade tsswarm_NEW_amd64.deb"],
    ["The first time, add the installed package", "tsswarm system upgrade new.deb --previous installed.deb"],
    ["Go back", "tsswarm system upgrade --rollback"],
  ],
  "system shutdown": [["Reboot a host that does not use systemd", "tsswarm system shutdown && reboot"]],
  "system restore": [
    [
      "All managers are lost (if one is left, use 'swarm init --force-new-cluster')",
      "tsswarm system restore --from s3://backups/prod --passphrase-file key",
    ],
    ["Then remove the workers' tasks that differ from the backup", "tsswarm system restore --apply"],
    [
      "Every node is lost (for one volume, use 'volume restore')",
      "tsswarm system restore --rebuild --from s3://backups/prod --passphrase-file key",
    ],
    [
      "Nothing is lost: test the backups on a spare host",
      "tsswarm system restore --rehearse --from s3://backups/prod --passphrase-file key",
    ],
  ],
  "lab up": [
    ["Start one manager and two workers on this host", "tsswarm lab up"],
    ["Start a cluster that survives the loss of a manager", "tsswarm lab up --managers 3 --workers 2"],
  ],
  "lab exec": [["Run a command on a lab node", "tsswarm lab exec m1 -- tsswarm node ls"]],
  audit: [
    ["Show who changed a service in the last day", "tsswarm audit --since 24h --filter target=shop_web"],
    ["Show what was denied to one user", "tsswarm audit --filter user=ci --filter action=denied"],
  ],
  build: [
    ["Build an image from the current directory", "tsswarm build -t app:1 ."],
    ["Build an image and push it to a registry", "tsswarm build --push -t registry.example/app:1 ."],
  ],
  events: [
    ["Follow a service's events", "tsswarm events --filter service=web"],
    ["Show the last hour's events and exit", "tsswarm events --since 1h --until now"],
  ],
  logs: [
    ["Follow the stack of the project in this directory", "tsswarm logs"],
    ["Search one service of another stack", "tsswarm logs -p staging --since 1h --grep timeout web"],
  ],
  exec: [
    ["Open a shell in a service of the project in this directory", "tsswarm exec -it web sh"],
    ["Choose the stack and the replica", "tsswarm exec -p staging web.2 env"],
  ],
  cp: [["Copy a file from a service, on any node", "tsswarm cp web:/tmp/report.csv ."]],
  "port-forward": [
    ["Reach a database at 127.0.0.1:5432", "tsswarm port-forward shop_db 5432"],
    ["Reach port 80 of one replica at 127.0.0.1:8080", "tsswarm port-forward web.2 8080:80"],
  ],
  login: [["Log in, and let all nodes pull with these credentials", "tsswarm login --cluster registry.example"]],
  run: [
    ["Run a shell and remove the container afterwards", "tsswarm run --rm -it alpine sh"],
    ["Run a server in the background", "tsswarm run -d --name web -p 8080:80 nginx"],
  ],
  dashboard: [
    ["Serve the dashboard of the current context, and print a sign-in link", "tsswarm dashboard"],
    ["Serve the dashboard of the lab that 'tsswarm lab up' created", "tsswarm dashboard --lab lab"],
    ["Sign in to the dashboard that a manager serves", "tsswarm --context prod dashboard --link"],
  ],
  whatif: [
    ["Predict the failure of a zone", "tsswarm whatif --down node.labels.zone==a"],
    ["Try every node and zone", "tsswarm whatif --each"],
  ],
  why: [
    ["Explain why a service's tasks are not running", "tsswarm why web"],
    ["Explain one task", "tsswarm why web.2"],
  ],
};
