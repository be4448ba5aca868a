# A broker and two workers. See docs/guides/compose.md.
#
#   ./build-image.py
#   tribunal audit compose.yaml --set BUG=1
name: jobs

services:
  broker:
    image: jobs:v1
    command: broker
    environment:
      BUG: ${BUG:-0}
    volumes:
      - log:/var/lib/broker
    healthcheck:
      test: [CMD, bash, -c, "echo count > /dev/tcp/localhost/7000"]
      interval: 1s

  worker:
    image: jobs:v1
    command: python3 /app/worker.py
    user: nobody
    deploy:
      replicas: 2
    volumes:
      - ./tests:/opt/antithesis/test/v1:ro
    depends_on:
      broker:
        condition: service_healthy

volumes:
  log:

x-tribunal:
  faults:
    survives: [disk]
