# The image is an empty folder, so Python comes from this machine.
services:
  issuer: &node
    image: empty
    entrypoint: ["${prefix}/bin/python3", -IS, /app/server.py, "${mistake}"]
    command: [n1, 0.0.0.0, "7000", issuer, "7000"]
    working_dir: /data
    expose: [7000]
    volumes:
      - /data
      - ./server.py:/app/server.py:ro
      - /lib:/lib:ro
      - /lib64:/lib64:ro
      - ${prefix}:${prefix}:ro

  relay:
    <<: *node
    command: [relay, 0.0.0.0, "7000", issuer, "7000"]
    scale: ${relays}

x-tribunal:
  client:
    on: ${front}
    redis: "{host}:{port}"
    definite: [REFUSED]
    workloads: [unique-ids]
  operation:
    generate: {request: [NEXT]}
  faults: {calm_ms: [300, 600], last_ms: [1500, 2000], settle_ms: 200}
