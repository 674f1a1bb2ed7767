import java.util.Map;
import java.util.Set;
import org.apache.kafka.common.errors.PolicyViolationException;
import org.apache.kafka.server.policy.AlterConfigPolicy;
import org.apache.kafka.server.policy.CreateTopicPolicy;

/** Fixes topic settings as a managed service does. Topics that begin with "bounded." also have a fixed retention. */
public final class ServicePolicy implements CreateTopicPolicy, AlterConfigPolicy {
    private static final Set<String> FIXED = Set.of("compression.type", "flush.messages");

    @Override
    public void validate(CreateTopicPolicy.RequestMetadata request) {
        check(request.topic(), request.configs());
    }

    @Override
    public void validate(AlterConfigPolicy.RequestMetadata request) {
        check(request.resource().name(), request.configs());
    }

    private static void check(String topic, Map<String, String> settings) {
        for (String name : settings.keySet()) {
            boolean boundedRetention = topic.startsWith("bounded.") && name.equals("retention.ms");
            if (FIXED.contains(name) || boundedRetention) {
                throw new PolicyViolationException(name + " is not editable");
            }
        }
    }

    @Override
    public void configure(Map<String, ?> settings) {}

    @Override
    public void close() {}
}
