services:
  issuer: &node
    image: ./image
    entrypoint: [/server, "${mistake}"]
    command: [n1, 0.0.0.0, "7000", issuer, "7000"]
    working_dir: /data
    expose: [7000]
    volumes: [/data]
    restart: ${restart:-no}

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
  output:
    never: {line: made the mistake line}
  faults: {calm_ms: [300, 600], last_ms: [1500, 2000], settle_ms: 200, recovery_ms: 15000}
