# A seed, a node, and programs that show all devices. docs/guides/deployment.md has the steps.
#
# Files that you put into the folder `files` beside this one:
#     seed.join, node.join, watch.join   from `gossipfl cluster admit`
#     readings/                          the data of the node
#
# The option z of a folder or file lets containers read it where SELinux is active.
name: gossipfl

x-gossipfl: &gossipfl
  image: gossipfl
  pull_policy: never  # the service `seed` builds it
  restart: unless-stopped

services:
  seed:
    <<: *gossipfl
    # Only here, because Compose builds all services at once, and builds of one image can collide.
    build:
      context: ..
      dockerfile: deploy/Containerfile
    command: [seed, --join, /files/seed.join, --no-mdns]
    ports: ["7411:7411"]  # devices outside connect to this port
    volumes: ["seed:/state", "./files:/files:ro,z"]

  node:
    <<: *gossipfl
    command:
      - node
      - --join=/files/node.join
      - --data=/files/readings
      - --no-mdns  # multicast does not reach containers
      - --peer=seed:7411
      - --mqtt=mosquitto:1883
      - --mqtt-plain  # within this network of containers
    volumes: ["node:/state", "./files:/files:ro,z"]

  # The network of `watch` and Prometheus. It does nothing else, so it stays when one of them restarts.
  network:
    <<: *gossipfl
    entrypoint: [sleep, infinity]
    init: true  # so that it ends when it is told to
    ports: ["127.0.0.1:9090:9090"]  # of Prometheus, which has no login

  # Knows all devices of the cluster. Its page answers on loopback only.
  watch:
    <<: *gossipfl
    command: [watch, --join=/files/watch.join, --no-mdns, --peer=seed:7411]
    network_mode: service:network
    volumes: ["watch:/state", "./files:/files:ro,z"]

  # Home Assistant can use this broker: 127.0.0.1, port 1883.
  mosquitto:
    image: docker.io/library/eclipse-mosquitto:2
    restart: unless-stopped
    command: [mosquitto, -c, /mosquitto-no-auth.conf]
    ports: ["127.0.0.1:1883:1883"]

  # Creates the token for the metrics as the user of `watch`, and gives a copy to the user of Prometheus.
  token:
    <<: *gossipfl
    restart: "no"
    user: "0:0"
    entrypoint: [sh, -ec]
    command:
      - |
        setpriv --reuid=1000 --regid=1000 --clear-groups gossipfl service monitoring /tmp/monitoring
        install --owner=65534 --mode=400 /tmp/monitoring/metrics-token /monitoring
    volumes: ["watch:/state", "monitoring:/monitoring"]

  prometheus:
    image: docker.io/prom/prometheus:v3.16.0
    restart: unless-stopped
    network_mode: service:network
    depends_on:
      token: {condition: service_completed_successfully}
    volumes:
      - monitoring:/etc/prometheus
      - ../gossipfl/fleet/prometheus/prometheus.yml:/etc/prometheus/prometheus.yml:ro,z
      - ../gossipfl/fleet/prometheus/alerts.yml:/etc/prometheus/alerts.yml:ro,z
      - prometheus:/prometheus

  # http://localhost:3000, user and password: admin
  grafana:
    image: docker.io/grafana/grafana:13.3.2
    restart: unless-stopped
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ./grafana/datasource.yml:/etc/grafana/provisioning/datasources/gossipfl.yml:ro,z
      - ./grafana/dashboards.yml:/etc/grafana/provisioning/dashboards/gossipfl.yml:ro,z
      - ../gossipfl/fleet/prometheus/grafana.json:/dashboards/gossipfl.json:ro,z
      - grafana:/var/lib/grafana

volumes:
  seed:
  node:
  watch:
  monitoring:
  prometheus:
  grafana:
