# A global service and a scheduled job for the dashboard's demo.

services:
  monitor:
    image: tsswarm/demo:1
    deploy: { mode: global }

  backup:
    image: tsswarm/demo:1
    command: echo backup complete
    deploy: { mode: replicated-job }
    x-tsswarm: { schedule: "*/2 * * * *" }
