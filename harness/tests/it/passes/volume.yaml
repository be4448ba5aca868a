# A job prepares the volume. Beside the server, another one keeps its own file there.
services:
  prepare:
    image: ./root
    command: /store 0 prepare /data/db
    volumes: ["data:/data"]
  db: &server
    image: ./root
    command: /store 7000 container,${how} /data/db
    volumes: ["data:/data"]
    depends_on: {prepare: {condition: service_completed_successfully}}
  other:
    <<: *server
    command: /store 7000 map /data/${other:-other}

volumes: {data: }

x-tribunal:
  client: {on: db, http: "{host}:7000"}
  faults: {calm_ms: [300, 500], last_ms: [100, 200], settle_ms: 100}
  operation:
    read: {request: [GET, "/{key}"]}
    write: {request: [PUT, "/{key}/{value}"]}
